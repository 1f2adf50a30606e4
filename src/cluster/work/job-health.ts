import { messageOf } from '../../core/errors.ts'
import { detached } from '../../core/text.ts'

/** A job that needs attention. */
export interface JobProblem {
  /** The job's key, cut to 200 characters. */
  readonly key: string
  /**
   * `failing`: it has thrown three times in a row. `overdue`: it has not returned `handoverTimeoutMs` after its abort.
   */
  readonly state: 'failing' | 'overdue'
  /** The message of the last error, cut to 200 characters. */
  readonly error: string
  /** The calls of the job's function since it last ran well. */
  readonly attempts: number
}

/** The jobs of all workers in this process. */
export interface JobsStatus {
  /** Calls of the job function that have not returned, including overdue ones. */
  readonly running: number
  readonly failing: number
  readonly overdue: number
  /** Calls that have thrown since this process started. */
  readonly failuresTotal: number
  /** Calls that have become overdue since this process started. */
  readonly overdueTotal: number
  /** Up to 10 overdue and 10 failing jobs, oldest first. */
  readonly problems: readonly JobProblem[]
}

/** Called for each error of a job, even before the job has failed often enough to be reported. */
export type JobErrorListener = (problem: JobProblem, error: unknown) => void

/** A job counts as failing after this many errors in a row. Among many jobs, some always have a passing error. */
const FAILING_ATTEMPTS = 3
const LISTED_MAX = 10
const TEXT_MAX = 200

interface Tracked {
  readonly key: string
}

/** Counts the jobs of a process, and remembers those that fail or are overdue. */
export class JobHealth {
  running = 0
  readonly #failing = new Map<Tracked, JobProblem>()
  readonly #overdue = new Map<Tracked, JobProblem>()
  readonly #onError: JobErrorListener | undefined
  #failuresTotal = 0
  #overdueTotal = 0

  constructor(onError?: JobErrorListener) {
    this.#onError = onError
  }

  failed(job: Tracked, attempts: number, error: unknown): void {
    const problem = problemOf(job, 'failing', attempts, error)
    this.#failuresTotal++
    if (attempts >= FAILING_ATTEMPTS) this.#failing.set(job, problem)
    this.#onError?.(problem, error)
  }

  overdue(job: Tracked, attempts: number, error: Error): void {
    if (this.#overdue.has(job)) return
    const problem = problemOf(job, 'overdue', attempts, error)
    this.#overdueTotal++
    this.#overdue.set(job, problem)
    this.#onError?.(problem, error)
  }

  clear(job: Tracked): void {
    this.#failing.delete(job)
    this.#overdue.delete(job)
  }

  status(): JobsStatus {
    return {
      running: this.running,
      failing: this.#failing.size,
      overdue: this.#overdue.size,
      failuresTotal: this.#failuresTotal,
      overdueTotal: this.#overdueTotal,
      problems: [...firstOf(this.#overdue.values()), ...firstOf(this.#failing.values())],
    }
  }
}

function problemOf(
  { key }: Tracked,
  state: JobProblem['state'],
  attempts: number,
  error: unknown,
): JobProblem {
  return { key: cut(key), state, error: cut(String(messageOf(error))), attempts }
}

function cut(text: string): string {
  return text.length <= TEXT_MAX ? text : detached(`${text.slice(0, TEXT_MAX - 1)}…`)
}

function firstOf(problems: Iterable<JobProblem>): JobProblem[] {
  const first: JobProblem[] = []
  for (const problem of problems) if (first.push(problem) === LISTED_MAX) break
  return first
}
