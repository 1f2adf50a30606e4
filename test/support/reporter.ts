import { writeSync } from 'node:fs'
import type {
  Reporter,
  SerializedError,
  TestCase,
  TestModule,
  TestSpecification,
} from 'vitest/node'
import { outsideCalls } from './outside-calls.ts'

/** The number of lines of progress, and the fewest files of a run that shows any. */
const PROGRESS_LINES = 10
const SLOWEST_FILES = 5

/** The CPU time above which a file of `npm test` is listed. Machines differ, so it fails no run. */
const SHORT_BUDGET_MS = 3000

/**
 * Shows the progress, names the slowest files and the skipped tests by their reasons, and ends the run with the
 * closing line `N passed, N failed, N skipped`, alone on the last line.
 *
 * A file that could not be loaded, a hook that broke and an error that no test caught count as
 * failed: the closing line never looks better than the exit code. So does a connection to another machine.
 */
export default class ClosingLine implements Reporter {
  #files = 0
  #done = 0

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#files = files.length
    this.#done = 0
  }

  onTestModuleEnd(): void {
    const share = (done: number) => Math.floor((PROGRESS_LINES * done) / this.#files)
    if (share(this.#done) === share(++this.#done) || this.#files < PROGRESS_LINES) return
    console.log(`${this.#done} of ${this.#files} files after ${Math.round(process.uptime())} s`)
  }

  onTestRunEnd(
    modules: readonly TestModule[],
    unhandledErrors: readonly SerializedError[],
    reason: 'passed' | 'interrupted' | 'failed',
  ): void {
    const outside = outsideCalls()
    if (outside.length > 0) process.exitCode = 1
    const lines = closingLines(modules, unhandledErrors.length + outside.length)
    for (const address of outside) lines.unshift(`CALLED ${address}, which no test has set up`)
    if (reason === 'interrupted') lines.unshift('INTERRUPTED: not every test ran')
    lines.unshift(...overBudget(modules))
    if (modules.length > SLOWEST_FILES) lines.unshift('The slowest files:', ...slowest(modules))
    lines.unshift(`The tests took ${Math.round(process.uptime())} s`)
    // The other reporters write at the end of the run too; at exit, nothing comes after this.
    process.once('exit', () => writeSync(process.stdout.fd, `\n${lines.join('\n')}\n`))
  }
}

function slowest(modules: readonly TestModule[]): string[] {
  return timeLines(modules, (module) => module.diagnostic().duration).slice(0, SLOWEST_FILES)
}

function overBudget(modules: readonly TestModule[]): string[] {
  const cpuMsOf = (module: TestModule) => module.meta().cpuMs ?? 0
  const over = modules.filter((module) => cpuMsOf(module) > SHORT_BUDGET_MS)
  const heading = `Over the budget of ${SHORT_BUDGET_MS / 1000} s of CPU time (see test/README.md):`
  return over.length === 0 ? [] : [heading, ...timeLines(over, cpuMsOf)]
}

function timeLines(modules: readonly TestModule[], msOf: (module: TestModule) => number): string[] {
  return modules
    .map((module) => ({ name: module.relativeModuleId, ms: msOf(module) }))
    .sort((one, other) => other.ms - one.ms)
    .map(({ name, ms }) => `${String(Math.round(ms / 1000)).padStart(5)} s  ${name}`)
}

function closingLines(modules: readonly TestModule[], unhandled: number): string[] {
  const count = { passed: 0, failed: unhandled, skipped: 0 }
  const skips = new Map<string, TestCase[]>()
  for (const module of modules) {
    count.failed += brokenOutsideTests(module)
    for (const test of module.children.allTests()) {
      const result = test.result()
      if (result.state === 'pending') count.failed++
      else count[result.state]++
      if (result.state !== 'skipped') continue
      // `-t NAME` skips all others.
      if (result.note === undefined && module.project.globalConfig.testNamePattern) continue
      const reason = result.note ?? 'NO REASON GIVEN'
      skips.set(reason, [...(skips.get(reason) ?? []), test])
    }
  }
  return [
    ...[...skips].flatMap(skipLines),
    `${count.passed} passed, ${count.failed} failed, ${count.skipped} skipped`,
  ]
}

/** Gives a reason once, and one line for each file. */
function skipLines([reason, tests]: [string, TestCase[]]): string[] {
  const files = [...new Set(tests.map(({ module }) => module))].map((file) => {
    const [first, ...others] = tests.filter(({ module }) => module === file)
    const more = others.length > 0 ? ` (and ${others.length} more)` : ''
    return `  ${file.relativeModuleId} > ${first!.fullName}${more}`
  })
  return [`SKIPPED ${tests.length}: ${reason}`, ...files.sort()]
}

/** Errors of the file and of its suites, which belong to no single test. */
function brokenOutsideTests(module: TestModule): number {
  let broken = module.errors().length
  for (const suite of module.children.allSuites()) broken += suite.errors().length
  return broken
}
