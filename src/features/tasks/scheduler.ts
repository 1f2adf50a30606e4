import { type CancelTimer, nsToMs } from '../../core/env.ts'
import type { Finding } from '../../core/fleet/findings.ts'
import { intersect, isGlob, matches } from '../../core/path.ts'
import { isReopening } from '../../state/losses/action-pause.ts'
import type { StateParts } from '../../state/parts.ts'
import type { Commit } from '../../store/entry-store.ts'
import type { DeclaredTask } from './definition.ts'
import { TaskFailures } from './failures.ts'
import { listTasks, type TaskSearch } from './listing.ts'
import type { TaskPage, TaskSurvey } from './operator-api.ts'
import { type TaskLog, TaskRunner } from './runner.ts'
import { type Circumstances, diagnoseMissing, diagnoseTasks, explainWait } from './status.ts'
import { surveyTasks, visitTasks } from './survey.ts'

/** The time for which a shutdown waits for running tries, before it aborts them. */
const SHUTDOWN_MS = 10_000

/** The pause between two surveys, which is longer if they would otherwise take over a hundredth of the time. */
const SURVEY_MS = 30_000
const SURVEY_PAUSE_FACTOR = 100

/** Runs the scheduled tasks of a node while its server leads, and keeps track of their state. */
export class Scheduler {
  findings: readonly Finding[] = []
  /** The number of this node's tasks that have failed, as of the last survey. */
  failedCount = 0
  readonly #parts: StateParts
  readonly #log: TaskLog
  readonly #runners: readonly TaskRunner[]
  /** The runners of the tasks that are this node's to run. */
  readonly #own: readonly TaskRunner[]
  /** For each recurring task without an entry, the monotonic time at which a survey has first missed it. */
  readonly #missedMs = new Map<string, number>()
  #isStarted = false
  /** The duration of the last survey. */
  #surveyMs = 0
  #unwatch: (() => void) | undefined
  #cancelSurvey: CancelTimer | undefined
  #surveying: Promise<TaskSurvey[]> | undefined

  constructor(parts: StateParts, tasks: readonly DeclaredTask[], log: TaskLog) {
    const { nodeId } = parts.store
    this.#parts = parts
    this.#log = log
    this.#runners = tasks.map((declared) => new TaskRunner(parts, declared, log))
    this.#own = this.#runners.filter(({ declared }) => (declared.task.runsOn ?? nodeId) === nodeId)
  }

  get isStarted(): boolean {
    return this.#isStarted
  }

  start(isLeading: boolean): void {
    this.#isStarted = true
    this.#unwatch = this.#parts.store.watch((commit) => {
      for (const runner of this.#own) if (touches(commit, runner.declared.pattern)) runner.wake()
    })
    this.setLeading(isLeading)
    void this.#surveyRegularly()
  }

  setLeading(isLeading: boolean): void {
    for (const runner of this.#own) {
      if (isLeading && this.#isStarted) runner.activate()
      else {
        void runner.deactivate()
        runner.abort('another server runs the scheduled tasks now')
      }
    }
  }

  /** Begins no more tries, and resolves once the running ones have ended or were aborted. */
  async finish(): Promise<void> {
    this.#isStarted = false
    this.#unwatch?.()
    this.#cancelSurvey?.()
    const cancel = this.#parts.env.setTimer(SHUTDOWN_MS, () => {
      for (const runner of this.#own) runner.abort('the node has stopped')
    })
    await Promise.all(this.#own.map((runner) => runner.deactivate()))
    cancel()
  }

  /**
   * Resolves once no task is running or can begin, also none that other tasks have set.
   * @throws SKERRY_ACTIONS_PAUSED, and the errors of the store
   */
  async runDue(): Promise<void> {
    this.#parts.pause?.assertRunning()
    const countBegun = () => this.#own.reduce((sum, { begun }) => sum + begun, 0)
    for (;;) {
      const before = countBegun()
      await Promise.all(this.#own.map((runner) => runner.whenIdle()))
      await Promise.all(this.#own.map((runner) => runner.beginDue()))
      if (countBegun() === before && this.#own.every(({ running }) => running.size === 0)) return
    }
  }

  /** Counts the tasks, and renews the findings. Concurrent callers share one survey. */
  survey(): Promise<TaskSurvey[]> {
    return (this.#surveying ??= this.#survey().finally(() => (this.#surveying = undefined)))
  }

  /** Renews the findings for a status, unless there are so many tasks that only the regular surveys should. */
  async refreshFindings(): Promise<void> {
    if (SURVEY_PAUSE_FACTOR * this.#surveyMs <= SURVEY_MS) await this.survey()
  }

  list(search: TaskSearch): Promise<Pick<TaskPage, 'rows' | 'total'>> {
    return listTasks(this.#parts, this.#runners, search)
  }

  /** Lists the tasks that a retry makes due. A glob names only those that have failed, and a path any that waits. */
  async listRetriable(pattern: string): Promise<string[] | undefined> {
    const runners = this.#runners.filter(({ declared }) => intersect(declared.pattern, pattern))
    if (runners.length === 0) return undefined
    const lists: string[][] = []
    for (const runner of runners) {
      const paths: string[] = []
      await visitTasks(
        this.#parts,
        runner,
        ({ path, state }) => {
          const hasFailed = state === 'retrying' || state === 'givenUp'
          const isChosen = isGlob(pattern) ? hasFailed : state !== 'running'
          if (isChosen && matches(pattern, path)) paths.push(path)
        },
        () => (paths.length = 0),
      )
      lists.push(paths)
    }
    return lists.flat()
  }

  /** Says why the due tasks of a path or glob don't run on this node now; undefined if they do. */
  explainWait(pattern: string): string | undefined {
    const runner = this.#runners.find(({ declared }) => intersect(declared.pattern, pattern))
    return explainWait(runner?.declared.task.runsOn, this.#readCircumstances())
  }

  #readCircumstances(): Circumstances {
    const { store, pause } = this.#parts
    pause?.refreshIfStale()
    return {
      node: store.nodeId,
      nowMs: nsToMs(store.time()),
      isPaused: pause?.cause !== undefined,
      isReopening: isReopening(pause?.cause),
    }
  }

  async #survey(): Promise<TaskSurvey[]> {
    const { env } = this.#parts
    const startMs = env.monotonicMs()
    const circumstances = this.#readCircumstances()
    const surveys: TaskSurvey[] = []
    for (const runner of this.#runners)
      surveys.push(await surveyTasks(this.#parts, runner, circumstances))
    this.#surveyMs = env.monotonicMs() - startMs
    const findings = this.#runners.flatMap(({ declared }, at) =>
      diagnoseTasks(declared, surveys[at]!, circumstances),
    )
    for (const { declared } of this.#runners) {
      const missingMs = await this.#measureAbsence(declared)
      findings.push(...diagnoseMissing(declared, missingMs, circumstances))
    }
    this.findings = findings
    this.failedCount = surveys
      .filter(({ runsOn = circumstances.node }) => runsOn === circumstances.node)
      .reduce((sum, { failed }) => sum + failed, 0)
    return surveys
  }

  /** Resolves to the time for which a recurring task has lacked its entry, which only the server that runs it sets. */
  async #measureAbsence({ pattern, task, schedule, isShared }: DeclaredTask): Promise<number> {
    const { store, env } = this.#parts
    const isExpected = schedule && (isShared || (task.runsOn ?? store.nodeId) === store.nodeId)
    const isMissing = isExpected && (await store.read(pattern)) === undefined
    const nowMs = env.monotonicMs()
    if (!isMissing) this.#missedMs.delete(pattern)
    else this.#missedMs.getOrInsert(pattern, nowMs)
    return nowMs - (this.#missedMs.get(pattern) ?? nowMs)
  }

  async #surveyRegularly(): Promise<void> {
    const { env } = this.#parts
    const startMs = env.monotonicMs()
    try {
      await this.survey()
      await new TaskFailures(this.#parts).prune()
    } catch (error) {
      // The store may close during a survey.
      if (this.#isStarted) this.#log("scheduled tasks can't be counted", error, '**')
    }
    const pauseMs = Math.max(SURVEY_MS, SURVEY_PAUSE_FACTOR * (env.monotonicMs() - startMs))
    if (this.#isStarted)
      this.#cancelSurvey = env.setTimer(pauseMs, () => void this.#surveyRegularly())
  }
}

function touches({ changes, bulk, rewound }: Commit, pattern: string): boolean {
  if (rewound || bulk?.patterns.some((other) => intersect(other, pattern))) return true
  return changes.some(({ entry }) => matches(pattern, entry.path))
}
