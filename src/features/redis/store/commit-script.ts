import { LIST_FIELDS } from './rows.ts'

/**
 * The number of tombstone purges and revealed future-dated versions that Redis logs. These are not in the change feed,
 * so a server reads this log after missing a pub/sub message.
 */
export const RELEASED_KEPT = 10_000

/**
 * A Lua write that changes nothing, and that a full Redis allows. Redis checks its memory limit only at a script's
 * first write, so all later writes of the script succeed too.
 */
export const EVEN_IF_FULL = `redis.call('HDEL', head, '')`

/**
 * A Lua function that decodes the row lists of `rows.ts` and runs their operations. It reads the arguments from `at` to
 * `last`. It collects garbage after each full list, which saves a fifth of the time.
 */
const EACH_LIST = `
local function eachList(at, last, operations)
  while at <= last do
    local operation, list, long = cmsgpack.unpack(ARGV[at])
    for i, place in ipairs(long) do list[place] = ARGV[at + i] end
    local isFull = #list >= ${LIST_FIELDS}
    operations[operation](list)
    list = nil
    if isFull then collectgarbage() end
    at = at + 1 + #long
  end
end
`

/** Lua functions that validate a commit's read set: its records and its metadata records. */
const CHECKS = `
local conflicts, areNotesStale = { 'conflict' }, false
local function conflict(path)
  if #conflicts >= 2000 then return end
  conflicts[#conflicts + 1] = path
  conflicts[#conflicts + 1] = redis.call('HGET', entries, path)
end
local checks = {
  read = function(list)
    local paths, seqs, n = {}, {}, 0
    for i = 1, #list, 2 do
      n = n + 1
      paths[n], seqs[n] = list[i], list[i + 1]
    end
    for i, score in ipairs(redis.call('ZMSCORE', feed, unpack(paths))) do
      if tonumber(score or 0) ~= seqs[i] then conflict(paths[i]) end
    end
  end,
  note = function(list)
    for i = 1, #list, 2 do
      if (redis.call('HGET', data, list[i]) or '') ~= list[i + 1] then areNotesStale = true end
    end
  end,
  deferred = function(list)
    for i = 1, #list, 2 do
      if not redis.call('ZSCORE', index, list[i]) then conflict(list[i + 1]) end
    end
  end,
}
`

/** A Lua function that adds tombstones to their index. Their rows count sequence numbers from `seq`. */
const INDEX_TOMBSTONES = `
local function indexTombstones(list, seq)
  local keys, values, n = {}, {}, 0
  for i = 1, #list, 3 do
    local key = string.format('t%014x%s', seq + list[i + 1], list[i])
    keys[n + 1], keys[n + 2] = '0', key
    values[n + 1], values[n + 2] = key, list[i + 2]
    n = n + 2
  end
  redis.call('ZADD', index, unpack(keys))
  redis.call('HSET', data, unpack(values))
end
`

/** Lua functions that write lists of rows. Most write a whole list at once, since each command has a fixed cost. */
const WRITES = `${INDEX_TOMBSTONES}
local releasedBefore = number('released')
local releases = releasedBefore
local function logRelease(path)
  releases = releases + 1
  redis.call('ZADD', released, releases, path)
end
local writes = {
  put = function(list)
    local records, places, n = {}, {}, 0
    for i = 1, #list, 3 do
      local own = string.format('%d', seq + list[i + 1])
      records[n + 1], records[n + 2] = list[i], own .. ' ' .. list[i + 2]
      places[n + 1], places[n + 2] = own, list[i]
      n = n + 2
    end
    redis.call('HSET', entries, unpack(records))
    redis.call('ZADD', feed, unpack(places))
  end,
  release = function(list)
    for i = 1, #list, 3 do
      redis.call('HSET', entries, list[i], whole(list[i + 1]) .. ' ' .. list[i + 2])
      logRelease(list[i])
    end
  end,
  purge = function(paths)
    redis.call('HDEL', entries, unpack(paths))
    redis.call('ZREM', feed, unpack(paths))
    for _, path in ipairs(paths) do logRelease(path) end
  end,
  tombstone = function(list) indexTombstones(list, seq) end,
  index = function(list) redis.call('ZADD', index, unpack(list)) end,
  unindex = function(keys) redis.call('ZREM', index, unpack(keys)) end,
  set = function(list) redis.call('HSET', data, unpack(list)) end,
  unset = function(keys) redis.call('HDEL', data, unpack(keys)) end,
}
`

/** The body of the script that commits writes. `commit.ts` builds its arguments. */
export const COMMIT = `
local epoch, seen, term, me = ARGV[1], tonumber(ARGV[2]), ARGV[3], ARGV[4]
local gcRevision = tonumber(ARGV[5])
local first, stamps, mark = ARGV[6], tonumber(ARGV[7]), ARGV[8]
local channel, number_, payload, seqs = ARGV[9], ARGV[10], ARGV[11], tonumber(ARGV[12])
local storesNoData, lastCheck, isGcChanged = ARGV[13] == '1', 15 + ARGV[14], ARGV[15] == '1'
if field('epoch') ~= epoch then return { 'epoch' } end
local seq = number('seq')
if seq < seen or not sameRedis() then return { 'rewound' } end
if term ~= '' and (field('term') ~= term or field('holder') ~= me) then return { 'fenced' } end
if number('remains') ~= gcRevision then return { 'gc' } end
${EACH_LIST}
${CHECKS}
eachList(16, lastCheck, checks)
if areNotesStale then return { 'notes' } end
if #conflicts > 1 then return conflicts end

if storesNoData then ${EVEN_IF_FULL} end
local held = field('mark')
if first ~= '' and not later(first, held) then
  redis.call('HSET', head, 'mark', plus(held, stamps))
  return { 'stamps', plus(held, 1) }
end
if later(mark, held) then redis.call('HSET', head, 'mark', mark) end
${WRITES}
eachList(lastCheck + 1, #ARGV, writes)
if isGcChanged then redis.call('HINCRBY', head, 'remains', 1) end
if releases ~= releasedBefore then
  redis.call('HSET', head, 'released', whole(releases))
  redis.call('ZREMRANGEBYSCORE', released, '-inf', releases - ${RELEASED_KEPT})
end
if seqs > 0 then
  local indexed = number('indexedTo')
  redis.call('HSET', head, 'seq', whole(seq + seqs),
    'indexedTo', whole(indexed == seq and seq + seqs or indexed))
end
local reached = { whole(seq), whole(releasedBefore), whole(seq + seqs), whole(releases) }
if seqs > 0 or releases ~= releasedBefore then
  redis.call('PUBLISH', channel,
    'commit ' .. table.concat(reached, ' ') .. ' ' .. me .. ' ' .. number_ .. ' ' .. epoch ..
    '\\n' .. payload)
end
return { 'done', unpack(reached) }
`

/**
 * The body of the script that indexes one list of deletes that a server of an earlier release has postponed. It skips
 * the paths that have changed since. Returns 1 if further lists wait.
 */
export const INDEX_DELETES = `${INDEX_TOMBSTONES}
if redis.call('EXISTS', postponed) == 0 then return 0 end
${EVEN_IF_FULL}
local seq, packed = unpack(redis.call('LPOP', postponed, 2))
local _, list = cmsgpack.unpack(packed)
local paths, tombstones, listed, n = {}, {}, {}, 0
for i = 1, #list / 4 do paths[i] = list[4 * i - 3] end
for i, score in ipairs(redis.call('ZMSCORE', feed, unpack(paths))) do
  local path, place, stamp, creation = unpack(list, 4 * i - 3, 4 * i)
  if tonumber(score or 0) == seq + place then
    tombstones[n + 1], tombstones[n + 2], tombstones[n + 3] = path, place, stamp
    listed[#listed + 1] = creation
    n = n + 3
  end
end
if n > 0 then
  indexTombstones(tombstones, seq)
  redis.call('ZREM', index, unpack(listed))
end
return redis.call('EXISTS', postponed)
`
