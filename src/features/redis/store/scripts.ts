/**
 * Lua scripts for the store's atomic operations. No script iterates over the whole store, only over its arguments, one
 * page, or the checkpoints.
 */

import { TIMESTAMP_DIGITS } from '../../../store/layout.ts'
import type { Client, RedisOptions } from '../../../cluster/redis/connection.ts'
import { newClient } from '../../../cluster/redis/driver.ts'
import { UNSAFE_FAILOVER } from '../../../cluster/redis/failover.ts'
import { COMMIT, EVEN_IF_FULL, INDEX_DELETES } from './commit-script.ts'

/** The Redis keys that every script receives, in this order. */
export const SCRIPT_KEYS = [
  'head',
  'entries',
  'index',
  'data',
  'feed',
  'released',
  'postponed',
] as const

/**
 * Lua arithmetic on timestamps. Int64 nanoseconds exceed the precision of Lua's numbers, so they are passed as 19
 * digits and split into seconds and nanoseconds.
 */
export const TIMESTAMPS = `
local function split(stamp)
  return tonumber(string.sub(stamp, 1, 10)), tonumber(string.sub(stamp, 11, 19))
end
local function later(a, b)
  local aHigh, aLow = split(a)
  local bHigh, bLow = split(b)
  if aHigh ~= bHigh then return aHigh > bHigh end
  return aLow > bLow
end
local function plus(stamp, count)
  local high, low = split(stamp)
  local sum = low + count
  local carry = math.floor(sum / 1000000000)
  return string.format('%010.0f%09.0f', high + carry, sum - carry * 1000000000)
end
`

/**
 * The longest time without a heartbeat, in seconds, after which a new replication id of Redis may still be harmless.
 * After a longer time, a new id always counts as a failover.
 */
const MAX_ABSENCE_S = 60

/**
 * A Lua function that detects a Redis restart or failover, either of which may lose data. It checks whether the Redis
 * replication id has changed. It ignores the harmless change of id caused by attaching the first replica.
 */
const SAME_REDIS = `
local function sameRedis()
  if field('replid') == info('replication', 'master_replid') then return true end
  return field('process') == info('server', 'run_id')
    and not string.find(info('replication', 'master_replid2'), '[^0]')
    and math.abs(tonumber(redis.call('TIME')[1]) - number('lookedAt')) < ${MAX_ABSENCE_S}
end
`

const PRELUDE = `
local head, entries, index, data, feed, released, postponed = unpack(KEYS)
local function field(name) return redis.call('HGET', head, name) or '' end
local function number(name) return tonumber(redis.call('HGET', head, name) or '0') end
local function whole(value) return string.format('%.0f', value) end
local function info(section, name)
  return string.match(redis.call('INFO', section), name .. ':(%x+)')
end
local function redisNow()
  local process, replid = info('server', 'run_id'), info('replication', 'master_replid')
  return 'process', process, 'replid', replid, 'lookedAt', redis.call('TIME')[1]
end
${SAME_REDIS}`

/** Lua function that returns the store's metadata, in the form that `parseHead` reads. */
const HEAD = `${UNSAFE_FAILOVER}
local function tellHead()
  local told = redis.call('HMGET', head, 'format', 'nodeId', 'epoch', 'runs', 'seq', 'released',
    'mark', 'rewinds', 'holder', 'term', 'beat')
  told[12] = sameRedis() and 'same' or 'other'
  told[13] = field('formerly')
  told[14] = whole(number('acknowledgedTo'))
  told[15] = whole(number('remains'))
  told[16] = whole(number('indexedTo'))
  told[17] = unsafeFailover()
  return told
end
`

/**
 * Lua function that appends `id:firstSeq` to a space-separated list, and keeps the last 50 items. Such lists record
 * when the lease changed hands, or the change feed got a new id.
 */
const RUNS = `
local function addRun(runs, id, firstSeq)
  local all = {}
  for run in string.gmatch(runs, '%S+') do all[#all + 1] = run end
  all[#all + 1] = id .. ':' .. whole(firstSeq)
  return table.concat(all, ' ', math.max(1, #all - 49))
end
`

/**
 * A Lua function that reads the record of a path for a page, and returns it with its size. Lua copies and hashes each
 * string, so a long record would block Redis. The page gets a stand-in instead, which `keyspace.ts` resolves. The last
 * argument of the script is the size from which a record is long.
 */
const PAGED_RECORD = `
local long = tonumber(ARGV[#ARGV])
local function record(path)
  local size = redis.call('HSTRLEN', entries, path)
  if size < long then return redis.call('HGET', entries, path) or '', size end
  return { path, redis.call('ZSCORE', feed, path), field('released'), size }, size
end
`

/**
 * Reads one record, or only its size if it has over 64 KiB. This script runs for each read, so it has no prelude.
 * Key: the hash of entries. Argument: the path.
 */
const READ = `
local size = redis.call('HSTRLEN', KEYS[1], ARGV[1])
if size > 65536 then return size end
return redis.call('HGET', KEYS[1], ARGV[1])
`

const verbs = {
  /** Lua script: creates the store if missing, returns its metadata. Arguments: format, node id, epoch, sequence. */
  skerryFound: `
if redis.call('EXISTS', head) == 0 then
  redis.call('HSET', head, 'format', ARGV[1], 'nodeId', ARGV[2], 'epoch', ARGV[3], 'runs', '',
    'seq', ARGV[4], 'released', '0', 'mark', string.rep('0', 19), 'rewinds', addRun('', ARGV[3], 0),
    'holder', '', 'term', '0', 'beat', '0', redisNow())
end
return tellHead()
`,

  skerryHead: `
return tellHead()
`,

  /**
   * Lua script that commits writes, unless a record that they have read has changed. `commit.ts` builds its arguments.
   */
  skerryCommit: COMMIT,

  skerryIndexDeletes: INDEX_DELETES,

  /**
   * Reads records while they fit into the reply. Returns only the size of the others, and 0 for a missing record.
   * Arguments: the byte limit; `stop` to end the reply after the first record that does not fit; then the paths.
   */
  skerryPeek: `
local room, found = tonumber(ARGV[1]), {}
for at = 3, #ARGV do
  local size = redis.call('HSTRLEN', entries, ARGV[at])
  if size == 0 or size > room then
    found[at - 2] = size
    if size > 0 and ARGV[2] == 'stop' then break end
  else
    room = room - size
    found[at - 2] = redis.call('HGET', entries, ARGV[at])
  end
end
return found
`,

  /**
   * A Lua script that starts a new epoch (identity) of the change feed, if the stored epoch is still the expected one.
   * It also deletes the peers' replication checkpoints. Returns 1 on success.
   *
   * Arguments: expected epoch, new epoch, run id, highest known sequence number, lease term (or ''), server id, pub/sub
   * channel, new clock value (or '' to keep it), earlier epochs, last acknowledged sequence number ('' for all).
   */
  skerryRenew: `
local known, epoch, run, seen, term, me, channel, mark, formerly, acknowledged = unpack(ARGV)
if field('epoch') ~= known then return 0 end
if term ~= '' and (field('term') ~= term or field('holder') ~= me) then return 0 end
local seq = number('seq')
local from = math.max(seq, tonumber(seen))
${EVEN_IF_FULL}
local keys = redis.call('ZRANGEBYLEX', index, '[c', '(d')
for _, key in ipairs(keys) do
  if string.sub(key, -1) ~= ' ' then
    redis.call('ZREM', index, key)
    redis.call('HDEL', data, key)
  end
end
redis.call('HSET', head, 'epoch', epoch, 'runs', addRun('', run, from + 1), 'seq', whole(from),
  'rewinds', addRun(field('rewinds'), epoch, seq), 'formerly', formerly,
  'acknowledgedTo', acknowledged == '' and whole(seq) or acknowledged, redisNow())
if mark ~= '' then redis.call('HSET', head, 'mark', mark) end
redis.call('PUBLISH', channel, 'epoch\\n')
return 1
`,

  /**
   * Lua script that acquires the leader lease by compare-and-set. Returns the new election term, or 0 on failure.
   * Arguments: this server's id; the expected holder, term and heartbeat count; an id for the new period of leadership.
   */
  skerryCampaign: `
local me, holder, term, beat, run = unpack(ARGV)
if field('holder') ~= holder or field('term') ~= term or field('beat') ~= beat then return '0' end
${EVEN_IF_FULL}
local won = whole(tonumber(term) + 1)
redis.call('HSET', head, 'holder', me, 'term', won, 'beat', '0',
  'runs', addRun(field('runs'), run, number('seq') + 1))
return won
`,

  /**
   * Lua script for a heartbeat: renews the lease if the server holds it, and returns the store's metadata and memory
   * use.
   * Arguments: server id, lease term.
   */
  skerryBeat: `
local probe = field('format') ~= '' and redis.pcall('HSETNX', head, 'format', '')
local refusal = type(probe) == 'table' and probe.err
if refusal and not string.find(refusal, 'OOM') then return probe end
if field('holder') == ARGV[1] and field('term') == ARGV[2] then
  ${EVEN_IF_FULL}
  redis.call('HINCRBY', head, 'beat', 1)
  if sameRedis() then redis.call('HSET', head, redisNow()) end
end
local told = tellHead()
told[18], told[19] = refusal and 'full' or '', info('memory', 'used_memory')
told[20] = info('memory', 'maxmemory')
return told
`,

  /** Releases the lease, and notifies other servers. Arguments: server id, term, channel. */
  skerryResign: `
if field('holder') == ARGV[1] and field('term') == ARGV[2] then
  ${EVEN_IF_FULL}
  redis.call('HSET', head, 'holder', '')
  redis.call('PUBLISH', ARGV[3], 'lease\\n')
end
return 1
`,

  /**
   * Lua script that reads one page of a key range. A key of the hash or creation-time index comes with its record.
   * Arguments: start key, end key (exclusive), maximum keys, maximum bytes, offset of the path within an entry key,
   * offset of the path within a hash index key.
   * Returns: the change feed's position, a last-page flag (1 or 0), the change feed's id (epoch), then key-value pairs.
   */
  skerryPage: `${PAGED_RECORD}
local most, bytes = tonumber(ARGV[3]), tonumber(ARGV[4])
local pathAt, hashedAt = tonumber(ARGV[5]), tonumber(ARGV[6])
local keys = redis.call('ZRANGEBYLEX', index, '[' .. ARGV[1], '(' .. ARGV[2], 'LIMIT', 0, most)
local page, size = { field('seq'), field('released'), '1', field('epoch') }, 0
for _, key in ipairs(keys) do
  if size > bytes then
    page[3] = '0'
    return page
  end
  local value, length
  local kind = string.sub(key, 1, 1)
  if kind == 'e' or kind == 'h' then
    value, length = record(string.sub(key, kind == 'e' and pathAt or hashedAt))
  elseif kind == 'i' then
    local stampAt = pathAt
    for _ = 2, tonumber(string.sub(key, 2, pathAt - 1)) do stampAt = string.find(key, '/', stampAt, true) + 1 end
    value, length = record(string.sub(key, pathAt, stampAt - 1) .. string.sub(key, stampAt + ${TIMESTAMP_DIGITS}))
  else
    value = redis.call('HGET', data, key) or ''
    length = #value
  end
  page[#page + 1] = key
  page[#page + 1] = value
  size = size + #key + length
end
if #keys == most then page[3] = '0' end
return page
`,

  /**
   * Reads a page of the creation-time index. Returns 1 for the last page, then pairs of key and record.
   * Arguments: from, to (exclusive), 1 for descending order, key limit, byte limit, parent path, offset of the last
   * path segment in keys.
   */
  skerryCreations: `${PAGED_RECORD}
local from, to, most, bytes = '[' .. ARGV[1], '(' .. ARGV[2], tonumber(ARGV[4]), tonumber(ARGV[5])
local keys = ARGV[3] == '1' and redis.call('ZREVRANGEBYLEX', index, to, from, 'LIMIT', 0, most)
  or redis.call('ZRANGEBYLEX', index, from, to, 'LIMIT', 0, most)
local page, size = { '0' }, 0
for _, key in ipairs(keys) do
  if size > bytes then return page end
  local value, length = record(ARGV[6] .. string.sub(key, tonumber(ARGV[7])))
  page[#page + 1] = key
  page[#page + 1] = value
  size = size + length
end
if #keys < most then page[1] = '1' end
return page
`,

  /**
   * Lua script that adds records to the index by creation time. Skips records that changed after the caller read them.
   * Arguments: the change feed's epoch; the feed position indexed so far; the new indexed position; then the path,
   * sequence number and index key of each record.
   */
  skerryIndex: `
if field('epoch') ~= ARGV[1] or ARGV[1] == '' or number('indexedTo') ~= tonumber(ARGV[2]) then return 0 end
for at = 4, #ARGV, 3 do
  if tonumber(redis.call('ZSCORE', feed, ARGV[at])) == tonumber(ARGV[at + 1]) then
    redis.call('ZADD', index, 0, ARGV[at + 2])
  end
end
redis.call('HSET', head, 'indexedTo', ARGV[3])
return 1
`,

  /**
   * A Lua script that reads a page of the change feed. Returns four header values, then pairs of path and record. The
   * header has the feed position (two numbers), 1 if this is the last page, and the feed's epoch. Arguments: start
   * sequence number (exclusive), end sequence number, change limit, byte limit.
   */
  skerryChanges: `${PAGED_RECORD}
local most, bytes = tonumber(ARGV[3]), tonumber(ARGV[4])
local paths = redis.call('ZRANGEBYSCORE', feed, '(' .. ARGV[1], ARGV[2], 'LIMIT', 0, most)
local page, size = { field('seq'), field('released'), '1', field('epoch') }, 0
for _, path in ipairs(paths) do
  if size > bytes then
    page[3] = '0'
    return page
  end
  local value, length = record(path)
  page[#page + 1] = path
  page[#page + 1] = value
  size = size + length
end
if #paths == most then page[3] = '0' end
return page
`,
} as const

export type ScriptName = keyof typeof verbs

export const scripts: ReadonlyMap<ScriptName, string> = new Map(
  Object.entries(verbs).map(([name, body]) => [
    name as ScriptName,
    PRELUDE + HEAD + RUNS + TIMESTAMPS + body,
  ]),
)

export type Argument = string | number | Buffer

type Script = (...given: (string | readonly Argument[])[]) => Promise<unknown>

/** Exposes the scripts that `defineCommand` has added as methods, which the types don't know. */
export function scriptsOf(client: unknown): Record<string, Script> {
  return client as Record<string, Script>
}

export function clientWithScripts(connection: RedisOptions): Client {
  const client = newClient(connection)
  for (const [name, lua] of scripts) {
    client.defineCommand(name, { numberOfKeys: SCRIPT_KEYS.length, lua })
  }
  client.defineCommand('skerryRead', { numberOfKeys: 1, lua: READ })
  return client
}
