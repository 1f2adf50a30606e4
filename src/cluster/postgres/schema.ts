import { LOG_LENGTH } from '../registry/registry.ts'

/** The number of notices that are kept for processes to fetch. */
const NOTICES = 200

// Names, keys and checkpoints are stored as JSON text, since `text` can't hold every string. A key is found by its
// hash, since it may be too long for an index.
const TABLES = `
CREATE TABLE skerry.clusters (
  cluster text PRIMARY KEY,
  slots int NOT NULL,
  life text NOT NULL DEFAULT gen_random_uuid(),
  run text NOT NULL DEFAULT '',
  instance text NOT NULL DEFAULT '',
  recovering boolean NOT NULL DEFAULT true,
  fresh boolean NOT NULL DEFAULT true,
  version bigint NOT NULL DEFAULT 0,
  table_version bigint NOT NULL DEFAULT 0,
  owners text,
  epoch bigint NOT NULL DEFAULT 0,
  monitor text NOT NULL DEFAULT '""',
  term bigint NOT NULL DEFAULT 0,
  beat bigint NOT NULL DEFAULT 0,
  key_changes bigint NOT NULL DEFAULT 0,
  changes_at_start bigint NOT NULL DEFAULT 0,
  notices bigint NOT NULL DEFAULT 0
) WITH (fillfactor = 10);
${Object.entries({
  members: 'id text, member text NOT NULL, PRIMARY KEY (cluster, id)',
  changes: 'version bigint, change text NOT NULL, PRIMARY KEY (cluster, version)',
  keys: 'slot int, hash bytea, key text NOT NULL, PRIMARY KEY (cluster, slot, hash)',
  checkpoints: 'hash bytea, checkpoint text NOT NULL, PRIMARY KEY (cluster, hash)',
  sessions:
    'session text, worker text NOT NULL, beat bigint NOT NULL, PRIMARY KEY (cluster, session)',
  rights: 'slot int, session text NOT NULL, epoch bigint NOT NULL, PRIMARY KEY (cluster, slot)',
  notices: 'number bigint, notice text NOT NULL, PRIMARY KEY (cluster, number)',
})
  .map(
    ([name, columns]) =>
      `CREATE TABLE skerry.cluster_${name} (cluster text REFERENCES skerry.clusters ON DELETE CASCADE, ${columns});`,
  )
  .join('\n')}
`

/** Changes at each restart, failover and restore: whenever the database may have lost commits. */
const INSTANCE = `concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), pg_relation_filenode('skerry.clusters'))`

// In the verbs below, `h` is the row of the cluster, and `a` has the arguments.
const OWN = 'cluster = h.cluster'
const SESSION = `${OWN} AND session = a->>'session'`
const IS_OPEN = `EXISTS (SELECT FROM skerry.cluster_sessions WHERE ${SESSION})`
const SLOTS = `ARRAY(SELECT jsonb_array_elements_text(a->'slots')::int)`
const KEYS = `jsonb_to_recordset(a->'keys') AS given (slot int, key text)`
const number = (name: string) => `(a->>'${name}')::bigint`
const hash = (key: string) => `sha256(convert_to(${key}, 'UTF8'))`
const set = (columns: string) => `UPDATE skerry.clusters SET ${columns} WHERE ${OWN};`
const list = (item: string, from: string) =>
  `(SELECT coalesce(jsonb_agg(${item}), '[]') FROM ${from})`
const PUT_MEMBERS = `INSERT INTO skerry.cluster_members SELECT h.cluster, * FROM jsonb_each_text(a->'members')
  ON CONFLICT (cluster, id) DO UPDATE SET member = excluded.member;`
const COUNT_KEYS = `IF n > 0 THEN ${set('key_changes = key_changes + 1')} END IF;
  RETURN to_jsonb(n);`
const TAKE_RIGHT =
  'ON CONFLICT (cluster, slot) DO UPDATE SET session = excluded.session, epoch = excluded.epoch'

/** The verbs that take no lock, each as one expression. */
const READS = {
  head: `to_jsonb(h) - 'owners'`,
  read: `jsonb_build_object('run', h.run, 'version', h.version, 'table', h.owners,
    'rows', ${list('ARRAY[id, member]', `skerry.cluster_members WHERE ${OWN}`)})`,
  changesAfter: `jsonb_build_object('run', h.run, 'version', h.version, 'changes',
    ${list('change ORDER BY version', `skerry.cluster_changes WHERE ${OWN} AND version > ${number('version')}`)})`,
  keysIn: list(
    'jsonb_build_array(slot, keys)',
    `(SELECT slot, string_agg(key, ',') AS keys FROM skerry.cluster_keys
      WHERE ${OWN} AND slot = ANY (${SLOTS}) GROUP BY slot) grouped`,
  ),
  sessions: list('s', `skerry.cluster_sessions s WHERE ${OWN}`),
  rights: list(
    'jsonb_build_array(slot, session)',
    `skerry.cluster_rights JOIN skerry.cluster_sessions USING (cluster, session) WHERE ${OWN}`,
  ),
  checkpoint: `(SELECT to_jsonb(checkpoint) FROM skerry.cluster_checkpoints
    WHERE ${OWN} AND hash = ${hash("a->>'key'")})`,
  notices: `jsonb_build_array(h.notices,
    ${list('notice ORDER BY number', `skerry.cluster_notices WHERE ${OWN} AND number > ${number('after')}`)})`,
}

/** The verbs that lock the row of the cluster. They behave like `RegistryState`, and pass the same suite. */
const WRITES = {
  commit: `
    IF h.recovering AND NOT h.fresh THEN RETURN '"recovering"'; END IF;
    IF h.term <> ${number('term')} THEN RETURN '"deposed"'; END IF;
    IF h.version <> ${number('base')} THEN RETURN '"stale"'; END IF;
    ${set('version = version + 1')}
    IF a ? 'table' THEN ${set("owners = a->>'table', table_version = version")} END IF;
    DELETE FROM skerry.cluster_members WHERE ${OWN} AND a->'left' ? id;
    ${PUT_MEMBERS}
    INSERT INTO skerry.cluster_changes VALUES (h.cluster, h.version + 1, a->>'change');
    DELETE FROM skerry.cluster_changes WHERE ${OWN} AND version <= h.version + 1 - ${LOG_LENGTH};
    RETURN '"done"';`,
  restore: `
    n := ${number('version')};
    IF NOT h.recovering OR h.run <> a->>'run' OR n <= h.version OR (h.fresh AND h.version > 0) THEN RETURN NULL; END IF;
    DELETE FROM skerry.cluster_members WHERE ${OWN};
    DELETE FROM skerry.cluster_changes WHERE ${OWN};
    ${PUT_MEMBERS}
    ${set("version = n, table_version = n, owners = a->>'table', fresh = false")}`,
  endLife: `IF h.life = a->>'life' THEN ${set('life = DEFAULT')} END IF;`,
  addKeys: `
    INSERT INTO skerry.cluster_keys SELECT h.cluster, slot, ${hash('key')}, key FROM ${KEYS} ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS n = ROW_COUNT;
    ${COUNT_KEYS}`,
  removeKeys: `
    n := 0;
    FOR one IN SELECT slot, ${hash('key')} AS hash FROM ${KEYS} LOOP
      DELETE FROM skerry.cluster_checkpoints WHERE ${OWN} AND hash = one.hash;
      DELETE FROM skerry.cluster_keys WHERE ${OWN} AND slot = one.slot AND hash = one.hash;
      n := n + FOUND::int;
    END LOOP;
    ${COUNT_KEYS}`,
  campaign: `
    IF (h.monitor, h.term, h.beat) <> (a->>'leader', ${number('term')}, ${number('beat')}) THEN RETURN NULL; END IF;
    ${set("monitor = a->>'monitor', term = term + 1, beat = 0")}
    RETURN to_jsonb(h.term + 1);`,
  lead: `
    IF h.term <> ${number('term')} OR h.monitor = '""' THEN RETURN 'false'; END IF;
    ${set('beat = beat + 1')}
    RETURN 'true';`,
  resign: `IF h.term = ${number('term')} THEN ${set('monitor = DEFAULT')} END IF;`,
  endRecovery: `
    IF h.term = ${number('term')} AND h.run = a->>'run' THEN ${set('recovering = false, fresh = false')} END IF;`,
  openSession: `
    INSERT INTO skerry.cluster_sessions VALUES (h.cluster, a->>'session', a->>'worker', 0)
    ON CONFLICT (cluster, session) DO UPDATE SET worker = excluded.worker, beat = 0;`,
  beatSession: `
    UPDATE skerry.cluster_sessions SET beat = beat + 1 WHERE ${SESSION};
    RETURN to_jsonb(CASE WHEN FOUND THEN 'held' WHEN h.recovering THEN 'recovering' ELSE 'unknown' END);`,
  fence: `
    DELETE FROM skerry.cluster_sessions WHERE ${SESSION} AND beat = ${number('beat')} AND h.term = ${number('term')};
    RETURN to_jsonb(FOUND);`,
  closeSession: `DELETE FROM skerry.cluster_sessions WHERE ${SESSION};`,
  // All slots get one epoch, since epochs ahead of the clock could repeat after a loss.
  claim: `
    IF NOT ${IS_OPEN} THEN RETURN '"unknown"'; END IF;
    IF h.recovering THEN RETURN '"recovering"'; END IF;
    IF ${number('version')} < h.table_version THEN RETURN '"stale"'; END IF;
    n := greatest(h.epoch + 1, floor(date_part('epoch', clock_timestamp()) * 1000));
    WITH granted AS (
      INSERT INTO skerry.cluster_rights AS r SELECT h.cluster, unnest(${SLOTS}), a->>'session', n ${TAKE_RIGHT}
      WHERE r.session = excluded.session
        OR NOT EXISTS (SELECT FROM skerry.cluster_sessions s WHERE s.${OWN} AND s.session = r.session)
      RETURNING slot, epoch
    ) SELECT ${list('granted', 'granted')} INTO answer;
    IF answer <> '[]' THEN ${set('epoch = n')} END IF;
    RETURN jsonb_build_object('granted', answer);`,
  release: `
    IF ${number('version')} < h.table_version THEN RETURN 'false'; END IF;
    DELETE FROM skerry.cluster_rights WHERE ${SESSION} AND slot = ANY (${SLOTS});
    RETURN 'true';`,
  reassert: `
    IF NOT h.recovering THEN RETURN '"closed"'; END IF;
    INSERT INTO skerry.cluster_sessions VALUES (h.cluster, a->>'session', a->>'worker', 0) ON CONFLICT DO NOTHING;
    WITH kept AS (
      INSERT INTO skerry.cluster_rights AS r SELECT h.cluster, slot, a->>'session', epoch
      FROM jsonb_to_recordset(a->'rights') AS given (slot int, epoch bigint) ${TAKE_RIGHT}
      WHERE r.session = excluded.session OR r.epoch <= excluded.epoch
      RETURNING slot, epoch
    ) SELECT ${list('slot', 'kept')}, (SELECT max(epoch) FROM kept) INTO answer, n;
    ${set('epoch = greatest(epoch, n)')}
    RETURN answer;`,
  saveCheckpoint: `
    IF NOT ${IS_OPEN} THEN RETURN '"unknown"'; END IF;
    PERFORM FROM skerry.cluster_rights WHERE ${SESSION} AND slot = ${number('slot')} AND epoch = ${number('epoch')};
    IF NOT FOUND THEN RETURN '"moved"'; END IF;
    PERFORM FROM skerry.cluster_keys WHERE ${OWN} AND slot = ${number('slot')} AND hash = ${hash("a->>'key'")};
    IF NOT FOUND THEN RETURN '"moved"'; END IF;
    INSERT INTO skerry.cluster_checkpoints VALUES (h.cluster, ${hash("a->>'key'")}, a->>'text')
    ON CONFLICT (cluster, hash) DO UPDATE SET checkpoint = excluded.checkpoint;
    RETURN '"done"';`,
  publish: `
    ${set('notices = notices + 1')}
    INSERT INTO skerry.cluster_notices VALUES (h.cluster, h.notices + 1, a->>'notice');
    DELETE FROM skerry.cluster_notices WHERE ${OWN} AND number <= h.notices + 1 - ${NOTICES};`,
}

export type Verb = keyof typeof READS | keyof typeof WRITES

const cases = (verbs: Record<string, string>, body: (sql: string) => string) =>
  Object.entries(verbs)
    .map(([verb, sql]) => `WHEN '${verb}' THEN ${body(sql)}`)
    .join('\n')

/** Raise this with each change of {@link WRITES}. Processes of earlier releases call the new function too. */
const REVISION = 2

const WRITE_FUNCTION = `CREATE OR REPLACE FUNCTION skerry.cluster_write(name text, a jsonb) RETURNS jsonb LANGUAGE plpgsql AS $$
-- revision ${REVISION}
DECLARE h skerry.clusters; n bigint; answer jsonb; one record;
BEGIN
  SELECT * INTO STRICT h FROM skerry.clusters WHERE cluster = name FOR UPDATE;
  CASE a->>'verb' ${cases(WRITES, (sql) => sql)} END CASE;
  RETURN NULL;
END $$;`

/** Returns a row if the database has an earlier revision of the writing verbs. */
export const FIND_OUTDATED = `SELECT 1 FROM pg_proc WHERE oid = to_regproc('skerry.cluster_write')
  AND coalesce(substring(prosrc FROM '-- revision ([0-9]+)')::int, 1) < ${REVISION}`

/** The lock is needed because PostgreSQL fails one of two concurrent replacements of a function. */
export const UPGRADE = `SELECT pg_advisory_xact_lock(hashtext('skerry.cluster_write')); ${WRITE_FUNCTION}`

// The verbs run in the database, so a process that freezes holds no lock, and a slow connection costs one round trip.
// `cluster_read` is STABLE, which gives all its queries one snapshot.
export const SCHEMA = `${TABLES}
CREATE FUNCTION skerry.cluster_read(name text, a jsonb) RETURNS jsonb LANGUAGE plpgsql STABLE AS $$
DECLARE h skerry.clusters;
BEGIN
  SELECT * INTO STRICT h FROM skerry.clusters WHERE cluster = name;
  CASE a->>'verb' ${cases(READS, (sql) => `RETURN ${sql};`)} END CASE;
END $$;

${WRITE_FUNCTION}

CREATE FUNCTION skerry.cluster_call(name text, slot_count int, calls jsonb) RETURNS SETOF jsonb LANGUAGE plpgsql
SET lock_timeout = '4s' SET enable_seqscan = off SET jit = off AS $$
DECLARE a jsonb;
BEGIN
  IF NOT EXISTS (SELECT FROM skerry.clusters WHERE cluster = name AND instance = ${INSTANCE}) THEN
    INSERT INTO skerry.clusters (cluster, slots) VALUES (name, slot_count) ON CONFLICT DO NOTHING;
    UPDATE skerry.clusters SET instance = ${INSTANCE}, run = gen_random_uuid(), recovering = true, fresh = version = 0,
      changes_at_start = version + key_changes
    WHERE cluster = name AND instance <> ${INSTANCE};
    IF FOUND THEN
      DELETE FROM skerry.cluster_sessions WHERE cluster = name;
      DELETE FROM skerry.cluster_rights WHERE cluster = name;
    END IF;
  END IF;
  FOR a IN SELECT jsonb_array_elements(calls) LOOP
    IF a->>'verb' IN ('${Object.keys(READS).join("', '")}') THEN RETURN NEXT skerry.cluster_read(name, a);
    ELSE RETURN NEXT skerry.cluster_write(name, a);
    END IF;
  END LOOP;
END $$;
`
