export const DATABASE = 'data.sqlite'

/**
 * The format of a database, as its `user_version`. Since 6, long ledgers lie in chunks (`ledgers.ts`). The records that
 * a backup or PostgreSQL gets have a number of their own, `FORMAT` of `../layout.ts`.
 */
export const DATABASE_FORMAT = 6

/** SQLite's page size. It is small to limit write amplification: each changed entry rewrites a whole page. */
export const PAGE_BYTES = 2048

/** Size of the write-ahead log that triggers a checkpoint. A longer log is truncated to this size when it restarts. */
export const LOG_BYTES = 16 * 1024 * 1024

/** SQLite's `application_id` for Skerry databases: `Skry` in ASCII. */
export const APPLICATION = 0x536b7279

/** The SQLite pragmas that persist in the database file. They are set only when the file is created. */
export const FOUNDATION = `
PRAGMA page_size = ${PAGE_BYTES};
PRAGMA auto_vacuum = INCREMENTAL;
PRAGMA journal_mode = WAL;
PRAGMA application_id = ${APPLICATION};
PRAGMA user_version = ${DATABASE_FORMAT};
`

export const SETTINGS = `
PRAGMA busy_timeout = 5000;
PRAGMA synchronous = FULL;
PRAGMA fullfsync = ON;
PRAGMA wal_autocheckpoint = 0;
PRAGMA journal_size_limit = ${LOG_BYTES};
PRAGMA temp_store = MEMORY;
PRAGMA cache_size = -16000;
`

/** Builds the SQL expression for a path's parent, including the trailing slash. */
export function parentOf(path: string): string {
  return `rtrim(${path}, replace(${path}, '/', ''))`
}

// `versions` has a row for each path, with the visible version. Where nothing is visible, `data` is NULL and `created`
// is inverted to a negative number, so lists by creation skip the row. A deferred version lies in `deferred` under the
// same id.
//
// `changes` is the feed. A row is outdated once its version has another `seq`, and is swept later with its neighbours:
// an index on `seq` would write one more page for each overwritten entry.
//
// `range_deletes` repeats the records of pending range deletes for the view `entries`.
//
// `progress` has one row: the count of writes, the random id of the last one, and the position of the sweep. The id
// lies in `probes`, and each probe after a failure inverts it.
export const TABLES = `
CREATE TABLE versions (
  id INTEGER PRIMARY KEY,
  depth INTEGER NOT NULL,
  path TEXT NOT NULL,
  created INTEGER NOT NULL,
  updated INTEGER NOT NULL,
  origin TEXT NOT NULL,
  seq INTEGER NOT NULL,
  source TEXT NOT NULL,
  more BLOB,
  sum INTEGER NOT NULL,
  data TEXT
);
CREATE UNIQUE INDEX paths ON versions (depth, path);
CREATE INDEX creations ON versions (${parentOf('path')}, created);
CREATE INDEX deletions ON versions (seq) WHERE data IS NULL;
CREATE TABLE deferred (
  id INTEGER PRIMARY KEY,
  due INTEGER NOT NULL,
  created INTEGER NOT NULL,
  updated INTEGER NOT NULL,
  origin TEXT NOT NULL,
  data TEXT,
  overrules INTEGER NOT NULL,
  sum INTEGER NOT NULL
);
CREATE INDEX dues ON deferred (due);
CREATE TABLE changes (seq INTEGER, id INTEGER, PRIMARY KEY (seq, id)) WITHOUT ROWID;
CREATE TRIGGER replaced AFTER UPDATE OF seq ON versions BEGIN
  INSERT INTO changes VALUES (new.seq, new.id) ON CONFLICT DO NOTHING;
  DELETE FROM deferred WHERE id = old.id;
END;
CREATE TRIGGER removed AFTER DELETE ON versions BEGIN
  DELETE FROM deferred WHERE id = old.id;
END;
CREATE TABLE progress (writes INTEGER NOT NULL, probes INTEGER NOT NULL, swept INTEGER NOT NULL);
INSERT INTO progress VALUES (0, 0, 0);
CREATE TABLE records (
  id INTEGER PRIMARY KEY,
  key TEXT NOT NULL,
  value BLOB NOT NULL,
  sum INTEGER NOT NULL
);
CREATE UNIQUE INDEX keys ON records (key);
CREATE TABLE losses (why TEXT NOT NULL, any_age INTEGER NOT NULL);
CREATE TABLE range_deletes (key TEXT PRIMARY KEY, glob TEXT, depth INTEGER, seq INTEGER) WITHOUT ROWID;
CREATE VIEW entries AS
  SELECT path, created, updated, origin, data FROM versions v WHERE data IS NOT NULL AND NOT EXISTS (
    SELECT 1 FROM range_deletes r WHERE v.seq <= r.seq AND v.depth = coalesce(r.depth, v.depth) AND v.path GLOB r.glob
  );
`

/** SQL that adds all entries above a given row id to the change feed. A trigger would slow down imports. */
export const LIST_NEW = 'INSERT OR IGNORE INTO changes SELECT seq, id FROM versions WHERE id > ?'

/** SQL that records a loss of acknowledged writes. The row stays until peers have been asked for those writes. */
export const LOSE = 'INSERT INTO losses VALUES (?, ?)'
