import { readFileSync } from 'node:fs'
import { builtinModules } from 'node:module'
import { parse } from 'jsonc-parser'
import { defineConfig, type OxlintOverride } from 'oxlint'

/** The pure folders and, as its exclusions, the adapters among them. */
const pure = parse(
  readFileSync(new URL('scripts/tsconfig.pure.json', import.meta.url), 'utf8'),
) as { include: string[]; exclude: string[] }

const fromRoot = (path: string) => path.replace('../', '')

const restrict = (names: readonly string[], message: string) =>
  names.map((name) => ({ name, message }))

const everywhere: OxlintOverride = {
  files: ['**/*.{ts,tsx}'],
  rules: {
    eqeqeq: 'error',
    'max-params': ['error', { max: 4 }],
    'no-array-constructor': 'error',
    'no-unused-expressions': 'error',
    'no-unused-vars': ['error', { argsIgnorePattern: '^_' }],
    'no-var': 'error',
    'prefer-const': 'error',
    'prefer-rest-params': 'error',
    'prefer-spread': 'error',
    'skerry/no-private-keyword': 'error',
    'typescript/ban-ts-comment': 'error',
    'typescript/no-duplicate-enum-values': 'error',
    // Features add members to such interfaces.
    'typescript/no-empty-object-type': ['error', { allowInterfaces: 'with-single-extends' }],
    'typescript/no-explicit-any': 'error',
    'typescript/no-extra-non-null-assertion': 'error',
    'typescript/no-misused-new': 'error',
    'typescript/no-namespace': 'error',
    'typescript/no-non-null-asserted-optional-chain': 'error',
    'typescript/no-require-imports': 'error',
    'typescript/no-this-alias': 'error',
    'typescript/no-unnecessary-type-constraint': 'error',
    'typescript/no-unsafe-declaration-merging': 'error',
    'typescript/no-unsafe-function-type': 'error',
    'typescript/no-wrapper-object-types': 'error',
    'typescript/prefer-as-const': 'error',
    'typescript/prefer-namespace-keyword': 'error',
    'typescript/triple-slash-reference': 'error',
  },
}

/** The rules that need types. A starter has those of `skerry` only once it is installed. */
const typed: OxlintOverride = {
  files: ['**/*.{ts,tsx}'],
  excludeFiles: ['starters/**', 'scripts/client.d.ts'],
  rules: {
    'typescript/await-thenable': 'error',
    'typescript/no-array-delete': 'error',
    'typescript/no-base-to-string': 'error',
    'typescript/no-duplicate-type-constituents': 'error',
    'typescript/no-floating-promises': 'error',
    'typescript/no-for-in-array': 'error',
    'typescript/no-implied-eval': 'error',
    'typescript/no-misused-promises': 'error',
    'typescript/no-redundant-type-constituents': 'error',
    'typescript/no-unnecessary-type-assertion': 'error',
    'typescript/no-unsafe-argument': 'error',
    'typescript/no-unsafe-assignment': 'error',
    'typescript/no-unsafe-call': 'error',
    'typescript/no-unsafe-enum-comparison': 'error',
    'typescript/no-unsafe-member-access': 'error',
    'typescript/no-unsafe-return': 'error',
    'typescript/no-unsafe-unary-minus': 'error',
    'typescript/only-throw-error': 'error',
    'typescript/prefer-promise-reject-errors': 'error',
    'typescript/restrict-plus-operands': 'error',
    'typescript/restrict-template-expressions': [
      'error',
      { allowNumber: true, allowBoolean: true },
    ],
    'typescript/return-await': ['error', 'in-try-catch'],
    'typescript/switch-exhaustiveness-check': [
      'error',
      { considerDefaultExhaustiveForUnions: true },
    ],
    'typescript/unbound-method': 'error',
  },
}

const library: OxlintOverride = {
  files: ['src/**/*.{ts,tsx}'],
  excludeFiles: ['src/cli/**', 'src/sim/main.ts', 'src/features/app/browser/**'],
  rules: { 'no-console': 'error', 'skerry/no-export-all': 'error' },
}

const commands: OxlintOverride = {
  files: ['src/cli/**/*.ts'],
  excludeFiles: ['src/cli/output.ts'],
  rules: { 'no-console': 'error', 'skerry/no-raw-output': 'error' },
}

const fromEnv = 'Time and chance come from the Env; IO belongs to an adapter.'

const impureGlobals = [
  ...['Date', 'performance', 'setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'],
  ...['crypto', 'process', 'console', 'fetch', 'WebSocket', 'Buffer', 'require', 'Intl'],
]

const impureProperties = [
  { object: 'Math', property: 'random', message: fromEnv },
  { object: 'Temporal', property: 'Now', message: fromEnv },
  ...['localeCompare', 'toLocaleString', 'toLocaleLowerCase', 'toLocaleUpperCase'].map(
    (property) => ({ property, message: 'The outcome depends on the machine.' }),
  ),
]

const impureImports = {
  paths: restrict(builtinModules, fromEnv),
  patterns: [{ regex: '^node:', message: fromEnv }],
}

const purity: OxlintOverride = {
  files: pure.include.map((folder) => `${fromRoot(folder)}/**/*.ts`),
  excludeFiles: pure.exclude.map(fromRoot),
  rules: {
    'no-restricted-globals': [
      'error',
      { globals: restrict(impureGlobals, fromEnv), checkGlobalObject: true },
    ],
    'no-restricted-properties': ['error', ...impureProperties],
    'no-restricted-imports': ['error', impureImports],
  },
}

const fromPlatform = 'The client takes time, chance and IO from its Platform.'

/** The client needs `Blob` and `URL`, which the pure compilation lacks. So only the linter holds it to the rule. */
const clientPurity: OxlintOverride = {
  files: ['src/client/**/*.ts'],
  excludeFiles: ['src/client/system.ts', 'src/client/offline/storage/{disk,node}.ts'],
  rules: {
    'no-restricted-globals': [
      'error',
      {
        globals: restrict(
          [...impureGlobals, 'globalThis', 'navigator', 'indexedDB', 'BroadcastChannel'],
          fromPlatform,
        ),
      },
    ],
    'no-restricted-properties': [
      'error',
      { object: 'AbortSignal', property: 'timeout', message: fromPlatform },
      ...impureProperties,
    ],
    'no-restricted-imports': ['error', impureImports],
  },
}

/** A seed must decide everything in a simulation, so no reading may come from the machine. */
const simulation: OxlintOverride = {
  files: ['src/sim/**/*.ts', 'test/*/sim/**/*.ts'],
  rules: {
    'no-restricted-globals': [
      'error',
      {
        globals: restrict(
          ['Date', 'performance', 'setTimeout', 'setInterval', 'crypto', 'fetch'],
          'In the simulator time and chance come from the seed.',
        ),
        checkGlobalObject: true,
      },
    ],
    'no-restricted-properties': [
      'error',
      { object: 'Math', property: 'random', message: 'Chance comes from the seed.' },
      { object: 'Temporal', property: 'Now', message: 'Time comes from the simulated Env.' },
    ],
  },
}

const tests: OxlintOverride = {
  files: ['test/**/*.ts'],
  rules: {
    'skerry/no-bare-regex-match': 'error',
    'skerry/no-short-wait': 'error',
    'skerry/no-silent-skip': 'error',
    'no-restricted-imports': [
      'error',
      {
        paths: restrict(
          ['node:timers/promises', 'timers/promises'],
          'A test waits for a condition, never for time to pass.',
        ),
      },
    ],
  },
}

export default defineConfig({
  plugins: ['typescript'],
  jsPlugins: ['./scripts/lint-rules.js'],
  categories: { correctness: 'off' },
  options: { typeAware: true, reportUnusedDisableDirectives: 'error' },
  ignorePatterns: ['**/*.{js,mjs,cjs}'],
  overrides: [everywhere, typed, library, commands, purity, clientPurity, simulation, tests],
})
