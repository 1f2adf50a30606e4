// `stores` has a row for each store: the end of its log, and its lease. Every commit locks that row and changes it.
// While somebody holds a snapshot, as `pg_dump` does, PostgreSQL keeps each version of a row, and a look-up by the name
// alone would pass them all. So the key has what changes too, and the last row by that key is the current version.
//
// `records` is the data. `item` is a key with its value, as in a backup. The columns after it serve only the view:
// `path` to `data` for a visible entry, and `pattern` for a range delete whose tombstones are not all written.
//
// `commits` is the log from which servers update their copies. A position counts its bytes. Each commit names the one
// before it, so a copy notices if the database has taken another course.
export const SCHEMA = `
CREATE TABLE skerry.stores (
  store text COLLATE "C",
  life text NOT NULL,
  position bigint NOT NULL DEFAULT 0,
  id text NOT NULL,
  holder text NOT NULL DEFAULT '',
  term bigint NOT NULL DEFAULT 0,
  beat bigint NOT NULL DEFAULT 0,
  CONSTRAINT stores_by_version PRIMARY KEY (store, position, beat)
) WITH (vacuum_truncate = false);

CREATE TABLE skerry.records (
  store text COLLATE "C",
  key text COLLATE "C",
  item bytea NOT NULL,
  seq bigint,
  pattern text,
  path text COLLATE "C",
  created bigint,
  updated bigint,
  origin text,
  data jsonb,
  PRIMARY KEY (store, key)
) WITH (fillfactor = 90);
CREATE INDEX range_deletes ON skerry.records (store) WHERE pattern IS NOT NULL;

CREATE TABLE skerry.commits (
  store text COLLATE "C",
  position bigint,
  parent text NOT NULL,
  id text NOT NULL,
  items bytea,
  PRIMARY KEY (store, position)
);
ALTER TABLE skerry.commits ALTER items SET STORAGE EXTERNAL;

CREATE FUNCTION skerry.jsonb_or_null(json_text text) RETURNS jsonb LANGUAGE plpgsql IMMUTABLE STRICT AS $$
BEGIN
  RETURN json_text::jsonb;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN NULL;
END $$;

CREATE VIEW skerry.entries AS
  SELECT store, path, created, updated, origin, data FROM skerry.records e
  WHERE path IS NOT NULL AND NOT EXISTS (
    SELECT FROM skerry.records r
    WHERE r.store = e.store AND r.pattern IS NOT NULL AND e.seq <= r.seq AND e.path ~ r.pattern
  );
`

/** Changes the key of a `skerry.stores` that had the name alone. It gives up soon, since all commits wait behind it. */
export const NEW_KEY = `
SET LOCAL lock_timeout = '2s';
ALTER TABLE skerry.stores DROP CONSTRAINT IF EXISTS stores_pkey, DROP CONSTRAINT IF EXISTS stores_by_version,
  ADD CONSTRAINT stores_by_version PRIMARY KEY (store, position, beat),
  RESET (fillfactor), SET (vacuum_truncate = false);
`
