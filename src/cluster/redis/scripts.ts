/**
 * Lua scripts for the atomic operations of the cluster's membership registry in Redis. They behave like the in-memory
 * implementation, `RegistryState`, and pass the same tests. No script iterates over all members or work keys.
 */

import { UNSAFE_FAILOVER } from './failover.ts'

/** The Redis keys that every script receives, in this order. */
export const SCRIPT_KEYS = [
  'head',
  'members',
  'table',
  'log',
  'sessions',
  'rights',
  'checkpoints',
] as const

/**
 * Lua code prepended to every script. It checks whether Redis has restarted, failed over or lost keys. If so, it drops
 * all worker sessions and leases, and marks the cluster registry as recovering.
 */
const PRELUDE = `
local head, members, table_, log, sessions, rights, checkpoints = unpack(KEYS)
local run = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
local function lost(key, field)
  local written = redis.call('HGET', head, field)
  return written and written ~= '0' and redis.call('EXISTS', key) == 0
end
if lost(table_, 'tableVersion') or lost(members, 'populated') then redis.call('DEL', head) end
do
  local known = redis.call('HMGET', head, 'run', 'version', 'life')
  if known[1] ~= run then
    redis.call('DEL', sessions, rights)
    local fresh = (known[2] and known[2] ~= '0') and '0' or '1'
    redis.call('HSET', head, 'run', run, 'recovering', '1', 'fresh', fresh)
    -- Versions restart at 0, and a stream refuses ids below its last one.
    if not known[2] then redis.call('DEL', log) end
  end
  local life = known[3]
  if not life then
    local time = redis.call('TIME')
    life = time[1] .. '.' .. time[2]
    redis.call('HSET', head, 'life', life)
  end
  run = run .. ' ' .. life
end
local life = string.match(run, '%S+$')
local function field(name) return redis.call('HGET', head, name) or '' end
local function number(name) return tonumber(redis.call('HGET', head, name) or '0') end
local function whole(value) return string.format('%.0f', value) end
local recovering = field('recovering') == '1'
-- Redis deletes empty hashes, so this flag tells an evicted hash from an empty one.
local function notePopulated()
  redis.call('HSET', head, 'populated', redis.call('EXISTS', members))
end
local function writeRows(first)
  for at = first, #ARGV, 1000 do
    redis.call('HSET', members, unpack(ARGV, at, math.min(at + 999, #ARGV)))
  end
end
`

const verbs = {
  /**
   * Returns the cluster's version, leader and recovery state. Processes poll this script to detect changes.
   * Argument: the number of hash slots, which is stored again if Redis was emptied.
   */
  skerryHead: `${UNSAFE_FAILOVER}
redis.call('HSETNX', head, 'slots', ARGV[1])
local leads = { field('monitor'), field('term'), field('beat') }
return { run, field('version'), field('recovering'), leads[1], leads[2], leads[3], life, field('keyChanges'),
  unsafeFailover() }
`,

  /** Stores the number of hash slots unless it is set already. Returns the stored number. */
  skerryOpen: `
redis.call('HSETNX', head, 'slots', ARGV[1])
return field('slots')
`,

  /**
   * Updates the cluster's members and hash slot owners by compare-and-set.
   * Arguments: expected version, leader term or '', slot table or '', change log record, number of removed members,
   * their ids, then pairs of member id and member record.
   */
  skerryCommit: `
if recovering and field('fresh') ~= '1' then return 'recovering' end
if ARGV[2] ~= '' and number('term') ~= tonumber(ARGV[2]) then return 'deposed' end
if number('version') ~= tonumber(ARGV[1]) then return 'stale' end
local version = whole(number('version') + 1)
redis.call('HSET', head, 'version', version)
if ARGV[3] ~= '' then
  redis.call('SET', table_, ARGV[3])
  redis.call('HSET', head, 'tableVersion', version)
end
local left = tonumber(ARGV[5])
for at = 6, 5 + left do redis.call('HDEL', members, ARGV[at]) end
writeRows(6 + left)
notePopulated()
redis.call('XADD', log, 'MAXLEN', '~', '1000', version .. '-1', 'change', ARGV[4])
return 'done'
`,

  /**
   * Restores the members and the slot table after Redis has lost data. Does nothing unless the caller's version is
   * newer.
   * Arguments: registry run id, version, slot count, slot table, then pairs of member id and member record.
   */
  skerryRestore: `
if not recovering or ARGV[1] ~= run or tonumber(ARGV[2]) <= number('version') then return 0 end
if field('fresh') == '1' and number('version') > 0 then return 0 end
redis.call('DEL', members, log)
redis.call('SET', table_, ARGV[4])
redis.call('HSET', head, 'version', ARGV[2], 'tableVersion', ARGV[2], 'slots', ARGV[3], 'fresh', '0')
writeRows(5)
notePopulated()
return 1
`,

  /**
   * Claims leadership by compare-and-set. Returns the new term, or 0.
   * Arguments: the candidate's id, then the leader id, term and heartbeat count that it last saw.
   */
  skerryCampaign: `
local same = field('monitor') == ARGV[2] and number('term') == tonumber(ARGV[3])
if not same or number('beat') ~= tonumber(ARGV[4]) then return 0 end
local term = number('term') + 1
redis.call('HSET', head, 'monitor', ARGV[1], 'term', whole(term), 'beat', '0')
return term
`,

  /** Records the leader's heartbeat. Argument: term. Returns 1 if the caller still leads. */
  skerryLead: `
if number('term') ~= tonumber(ARGV[1]) or field('monitor') == '' then return 0 end
redis.call('HINCRBY', head, 'beat', 1)
return 1
`,

  /** Resigns leadership. Argument: term. */
  skerryResign: `
if number('term') == tonumber(ARGV[1]) then redis.call('HSET', head, 'monitor', '') end
return 1
`,

  /**
   * Ends the recovery period after a Redis restart, so that workers can claim hash slots again.
   * Arguments: the leader's term, and the id of this run of Redis.
   */
  skerryEndRecovery: `
if number('term') ~= tonumber(ARGV[1]) or run ~= ARGV[2] then return 0 end
redis.call('HSET', head, 'recovering', '', 'fresh', '')
return 1
`,

  /** Opens a worker's session. Arguments: session id, worker id. */
  skerryOpenSession: `
redis.call('HSET', sessions, ARGV[1], '0 ' .. ARGV[2])
return 1
`,

  /** Records a worker's heartbeat. Argument: session id. */
  skerryBeatSession: `
local held = redis.call('HGET', sessions, ARGV[1])
if not held then return recovering and 'recovering' or 'unknown' end
local beat, worker = string.match(held, '^(%d+) (.*)$')
redis.call('HSET', sessions, ARGV[1], whole(tonumber(beat) + 1) .. ' ' .. worker)
return 'held'
`,

  /**
   * Ends a worker's session if its heartbeat count is unchanged. Returns 1 if the session was ended.
   * Arguments: the leader's term, session id, heartbeat count last seen.
   */
  skerryFence: `
if number('term') ~= tonumber(ARGV[1]) then return 0 end
local held = redis.call('HGET', sessions, ARGV[2])
if not held or string.match(held, '^%d+') ~= ARGV[3] then return 0 end
return redis.call('HDEL', sessions, ARGV[2])
`,

  /**
   * Claims slots for a worker. Returns pairs of slot and fencing epoch, or the reason for refusal.
   * Arguments: session id, slot table version, slots.
   */
  skerryClaim: `
if redis.call('HEXISTS', sessions, ARGV[1]) == 0 then return 'unknown' end
if recovering then return 'recovering' end
if tonumber(ARGV[2]) < number('tableVersion') then return 'stale' end
local time = redis.call('TIME')
-- One epoch for all slots, since epochs ahead of the clock could repeat after data loss.
local epoch = math.max(number('epoch') + 1, time[1] * 1000 + math.floor(time[2] / 1000))
local granted, writes, lives = {}, {}, { [ARGV[1]] = 0 }
for at = 3, #ARGV do
  local right = redis.call('HGET', rights, ARGV[at])
  local holder = right and string.match(right, '^%S+')
  if holder and lives[holder] == nil then
    lives[holder] = redis.call('HEXISTS', sessions, holder)
  end
  if not holder or lives[holder] == 0 then
    granted[#granted + 1] = ARGV[at]
    granted[#granted + 1] = whole(epoch)
    writes[#writes + 1] = ARGV[at]
    writes[#writes + 1] = ARGV[1] .. ' ' .. whole(epoch)
  end
end
if #writes > 0 then
  redis.call('HSET', rights, unpack(writes))
  redis.call('HSET', head, 'epoch', whole(epoch))
end
return granted
`,

  /** Releases a worker's slots; returns 0 if the slot table has changed. Arguments: session id, version, slots. */
  skerryRelease: `
if tonumber(ARGV[2]) < number('tableVersion') then return 0 end
for at = 3, #ARGV do
  local right = redis.call('HGET', rights, ARGV[at])
  if right and string.match(right, '^%S+') == ARGV[1] then
    redis.call('HDEL', rights, ARGV[at])
  end
end
return 1
`,

  /**
   * Re-registers a worker's slot leases after Redis has restarted. Returns the slots that the worker still holds.
   * Returns 'closed' if the recovery period is over. Arguments: session id, worker id, then pairs of slot and fencing
   * token.
   */
  skerryReassert: `
if not recovering then return 'closed' end
redis.call('HSETNX', sessions, ARGV[1], '0 ' .. ARGV[2])
local kept, highest = {}, number('epoch')
for at = 3, #ARGV, 2 do
  local epoch = tonumber(ARGV[at + 1])
  highest = math.max(highest, epoch)
  local right = redis.call('HGET', rights, ARGV[at])
  local holder, known = string.match(right or '', '^(%S+) (%d+)$')
  if not holder or holder == ARGV[1] or tonumber(known) <= epoch then
    redis.call('HSET', rights, ARGV[at], ARGV[1] .. ' ' .. ARGV[at + 1])
    kept[#kept + 1] = ARGV[at]
  end
end
redis.call('HSET', head, 'epoch', whole(highest))
return kept
`,

  /**
   * Saves a job's checkpoint if the session holds the slot, and the slot the key. Returns 'done', or the reason for
   * refusal. Arguments: session id, slot, fencing epoch, key, JSON text. One more Redis key: the set of the slot's job
   * keys.
   */
  skerrySaveCheckpoint: `
if redis.call('HEXISTS', sessions, ARGV[1]) == 0 then return 'unknown' end
if redis.call('HGET', rights, ARGV[2]) ~= ARGV[1] .. ' ' .. ARGV[3] then return 'moved' end
if redis.call('SISMEMBER', KEYS[#KEYS], ARGV[4]) == 0 then return 'moved' end
redis.call('HSET', checkpoints, ARGV[4], ARGV[5])
return 'done'
`,
} as const

export type ScriptName = keyof typeof verbs

export const scripts: ReadonlyMap<ScriptName, string> = new Map(
  Object.entries(verbs).map(([name, body]) => [name as ScriptName, PRELUDE + body]),
)
