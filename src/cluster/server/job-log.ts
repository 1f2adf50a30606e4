import type { Env } from '../../core/env.ts'
import type { Logger } from '../../server/log.ts'
import type { JobProblem } from '../work/job-health.ts'

/** The most lines about failing jobs in one window, and about overdue ones. */
const LINES_MAX = 20
const WINDOW_MS = 60_000

const MESSAGES = {
  failing: 'a job failed, and is started again',
  overdue: 'a job has not returned in time after its abort',
} as const

/** Logs the errors of jobs at a limited rate, since all of them may fail at once. */
export class JobLog {
  readonly #env: Pick<Env, 'monotonicMs'>
  readonly #logger: Logger
  readonly #windows = {
    failing: { endMs: -Infinity, lines: 0, omitted: 0 },
    overdue: { endMs: -Infinity, lines: 0, omitted: 0 },
  }

  constructor(env: Pick<Env, 'monotonicMs'>, logger: Logger) {
    this.#env = env
    this.#logger = logger
  }

  /** The first line after a gap has the number of lines that were left out, as `omitted`. */
  write({ key, state, attempts }: JobProblem, err: unknown): void {
    const window = this.#windows[state]
    const now = this.#env.monotonicMs()
    if (now >= window.endMs) Object.assign(window, { endMs: now + WINDOW_MS, lines: 0 })
    if (++window.lines > LINES_MAX) return void window.omitted++
    const { omitted } = window
    window.omitted = 0
    this.#logger.warn({ key, attempts, err, ...(omitted > 0 && { omitted }) }, MESSAGES[state])
  }
}
