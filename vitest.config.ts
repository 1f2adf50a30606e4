import { availableParallelism } from 'node:os'
import { defineConfig, type TestUserConfig } from 'vitest/config'
import { builtSources } from './test/support/built.ts'
import SeedsFirst from './test/support/sequencer.ts'

// A file's name tells its tier; test/README.md says which to choose.
const LONG = 'test/**/*.long.test.ts'
const SOAK = 'test/**/*.soak.test.ts'
/** Each tier runs these, with more seeds than the one before. */
const SEEDS = 'test/**/*.seeds.test.ts'

const SETUP_FILES = [
  './test/support/properties.ts',
  './test/support/shared-globals.ts',
  './test/support/partial-tables.ts',
]

const GLOBAL_SETUP = [
  './scripts/programs.js',
  './test/support/outside-calls.ts',
  './test/released/builds.ts',
]

/** With V8's defaults, a tenth of the tests' time goes into collecting garbage. */
const ROOMY_HEAP = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--initial-old-space-size=512',
]

/** Tests set up unsafe nodes on purpose, and their warnings would bury the report. */
const QUIET = '--disable-warning=SKERRY_WARNING'

/** Stryker runs the tests in threads, which take no flags of V8. */
const v8Flags = (...flags: string[]) => ('STRYKER_MUTATOR_WORKER' in process.env ? [] : flags)

/** What a plain `npx vitest` runs with: any file, on the sources. */
const everyRun: TestUserConfig = {
  include: ['test/**/*.test.ts'],
  reporters: ['minimal', './test/support/reporter.ts'],
  globalSetup: GLOBAL_SETUP,
  setupFiles: SETUP_FILES,
  provide: { tier: 'short' },
  allowOnly: false,
  sequence: { sequencer: SeedsFirst },
  // Half of the work would be to start processes and load the same modules again: files share them.
  isolate: false,
  // Keep compiled modules between runs: compiling is a third of a run of a few files.
  fsModuleCache: true,
  // More than there are cores, since tests wait for leases, processes and sockets half of the time.
  // Further ones only load and optimise the same code again, and bring each test closer to its timeouts.
  maxWorkers: availableParallelism() + 2,
  // Tests run much code a few times each. With V8's defaults, a quarter of their time goes into optimising it.
  execArgv: v8Flags('--no-turbo-inlining', '--no-flush-bytecode', ...ROOMY_HEAP).concat(QUIET),
  // CommonJS packages look to the tests as Node shows them to the product.
  deps: { interopDefault: false },
  // Nor is what is built compiled once more.
  server: { deps: { external: [/\/dist\//] } },
  // Tests wait on events and conditions; this is only the deadline of one that never comes.
  testTimeout: 420_000,
  hookTimeout: 180_000,
  expect: { poll: { timeout: 60_000 } },
}

const laterTiers: TestUserConfig = {
  globalSetup: ['./test/support/install.ts', ...GLOBAL_SETUP],
  // Long simulations repay V8's optimising.
  execArgv: v8Flags(...ROOMY_HEAP).concat(QUIET),
}

/** What each `--mode` changes. */
const modes: Record<string, TestUserConfig> = {
  short: {
    exclude: [LONG, SOAK],
    setupFiles: [...SETUP_FILES, './test/support/cpu-time.ts'],
    globalSetup: [
      './test/support/install.ts',
      ...GLOBAL_SETUP,
      './test/support/memory-disk.ts',
      './test/support/linked-tmpdir.ts',
    ],
  },
  long: { ...laterTiers, include: [LONG, SEEDS], provide: { tier: 'long' } },
  soak: { ...laterTiers, provide: { tier: 'soak' }, testTimeout: 3_600_000 },
  // Alone, since it waits for alerts in real time.
  day: { include: ['test/operation/day.ts'], disableConsoleIntercept: true },
}

export default defineConfig(({ mode }) => ({
  plugins: mode in modes ? [builtSources] : [],
  test: { ...everyRun, ...modes[mode] },
}))
