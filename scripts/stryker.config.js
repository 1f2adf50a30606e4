/** Mutation testing, by hand: CONTRIBUTING.md says how. */
export default {
  testRunner: 'vitest',
  plugins: ['@stryker-mutator/vitest-runner'],
  coverageAnalysis: 'perTest',
  // Constants of a module are made once, before they are changed: each would count as a gap, tested or not.
  ignoreStatic: true,
  // Messages are for people: no test pins their words.
  mutator: { excludedMutations: ['StringLiteral'] },
  reporters: ['clear-text'],
  clearTextReporter: { allowColor: false, reportTests: false, logTests: false },
  ignorePatterns: ['dist', 'docs', 'bench', 'coverage'],
  tempDirName: 'coverage/stryker',
  // One process: tests of sockets and disks share the machine with whoever runs this.
  concurrency: 1,
}
