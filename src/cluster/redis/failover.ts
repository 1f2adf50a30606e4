/**
 * A Lua function that returns '1' if Redis has replicas, but would accept writes without them. `INFO` counts good
 * replicas only while both `min-replicas-to-write` and `min-replicas-max-lag` are set. Hosted servers often forbid
 * `CONFIG GET`. If this section of `INFO` is forbidden too, there is no warning.
 */
export const UNSAFE_FAILOVER = `
local function unsafeFailover()
  local text = redis.pcall('INFO', 'replication')
  if type(text) ~= 'string' then return '' end
  local isUnsafe = string.find(text, 'connected_slaves:[1-9]') and not string.find(text, 'min_slaves_good_slaves')
  return isUnsafe and '1' or ''
end
`

/** Warns each time that Redis becomes unsafe to fail over. Replicas and settings can change while it runs. */
export class FailoverWarning {
  readonly #warn: ((message: string) => void) | undefined
  #isUnsafe = false

  constructor(warn: ((message: string) => void) | undefined) {
    this.#warn = warn
  }

  note(isUnsafe: boolean): void {
    if (isUnsafe === this.#isUnsafe) return
    this.#isUnsafe = isUnsafe
    if (!isUnsafe) return
    this.#warn?.(
      'the Redis of the registry has replicas, but accepts writes without them, so in a failover the old master ' +
        'can lose job keys and checkpoints, and let a job run twice: run two replicas, and set min-replicas-to-write 1 and min-replicas-max-lag 5 on all three; ' +
        'for a planned failover, stop the master by SHUTDOWN',
    )
  }
}
