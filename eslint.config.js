import { builtinModules } from 'node:module'
import { defineConfig } from 'eslint/config'
import ts from 'typescript'
import { configs, parser } from 'typescript-eslint'

/** The pure folders and, as its exclusions, the adapters among them. */
const pure = ts.readConfigFile('scripts/tsconfig.pure.json', ts.sys.readFile).config

const fromRoot = (path) => path.replace('../', '')

const fromEnv = 'Time and chance come from the Env; IO belongs to an adapter.'

const impureGlobals = [
  ...['Date', 'performance', 'setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'],
  ...['crypto', 'process', 'console', 'fetch', 'WebSocket', 'Buffer', 'require', 'Intl'],
]

/** Shapes that the house does without, wherever they stand. */
const houseSyntax = [
  {
    selector: ':matches(PropertyDefinition, MethodDefinition)[accessibility="private"]',
    message: 'Write #name: it is private at run time too.',
  },
]

/** The rules that read the text alone; those that need types are in .oxlintrc.json, in a linter that has them fast. */
const everywhere = {
  files: ['**/*.{ts,tsx}'],
  extends: [configs.recommended],
  languageOptions: { parser },
  linterOptions: { reportUnusedDisableDirectives: 'error' },
  rules: {
    eqeqeq: 'error',
    // Features add members to such interfaces.
    '@typescript-eslint/no-empty-object-type': [
      'error',
      { allowInterfaces: 'with-single-extends' },
    ],
    'prefer-const': 'error',
    'no-restricted-syntax': ['error', ...houseSyntax],
    '@typescript-eslint/max-params': ['error', { max: 4 }],
    '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_' }],
  },
}

const library = {
  files: ['src/**/*.{ts,tsx}'],
  ignores: ['src/cli/**', 'src/sim/main.ts', 'src/features/app/browser/**'],
  rules: {
    'no-console': 'error',
    'no-restricted-syntax': [
      'error',
      ...houseSyntax,
      { selector: 'ExportAllDeclaration', message: 'Name what a door exports.' },
    ],
  },
}

const commands = {
  files: ['src/cli/**/*.ts'],
  ignores: ['src/cli/output.ts'],
  rules: {
    'no-console': 'error',
    'no-restricted-syntax': [
      'error',
      ...houseSyntax,
      {
        selector: 'MemberExpression[object.property.name=/^std(out|err)$/][property.name="write"]',
        message: 'Use writeOut or writeErr of cli/output.ts, which escape control characters.',
      },
    ],
  },
}

const purity = {
  files: pure.include.map((folder) => `${fromRoot(folder)}/**/*.ts`),
  ignores: pure.exclude.map(fromRoot),
  rules: {
    'no-restricted-globals': [
      'error',
      {
        globals: impureGlobals.map((name) => ({ name, message: fromEnv })),
        checkGlobalObject: true,
      },
    ],
    'no-restricted-properties': [
      'error',
      { object: 'Math', property: 'random', message: fromEnv },
      ...['localeCompare', 'toLocaleString', 'toLocaleLowerCase', 'toLocaleUpperCase'].map(
        (property) => ({ property, message: 'The outcome depends on the machine.' }),
      ),
    ],
    'no-restricted-imports': [
      'error',
      {
        paths: builtinModules.map((name) => ({ name, message: fromEnv })),
        patterns: [{ group: ['node:*'], message: fromEnv }],
      },
    ],
  },
}

const fromPlatform = 'The client takes time, chance and IO from its Platform.'

/** The client needs `Blob` and `URL`, which the pure compilation lacks. So only the linter holds it to the rule. */
const clientPurity = {
  files: ['src/client/**/*.ts'],
  ignores: ['src/client/system.ts', 'src/client/offline/storage/{disk,node}.ts'],
  rules: {
    ...purity.rules,
    'no-restricted-globals': [
      'error',
      ...[...impureGlobals, 'globalThis', 'navigator', 'indexedDB', 'BroadcastChannel'].map(
        (name) => ({ name, message: fromPlatform }),
      ),
    ],
    'no-restricted-properties': [
      ...purity.rules['no-restricted-properties'],
      { object: 'AbortSignal', property: 'timeout', message: fromPlatform },
    ],
  },
}

/** A seed must decide everything in a simulation, so no reading may come from the machine. */
const simulation = {
  files: ['src/sim/**/*.ts', 'test/*/sim/**/*.ts'],
  rules: {
    'no-restricted-globals': [
      'error',
      {
        globals: ['Date', 'performance', 'setTimeout', 'setInterval', 'crypto', 'fetch'].map(
          (name) => ({ name, message: 'In the simulator time and chance come from the seed.' }),
        ),
        checkGlobalObject: true,
      },
    ],
    'no-restricted-properties': [
      'error',
      { object: 'Math', property: 'random', message: 'Chance comes from the seed.' },
    ],
  },
}

const tests = {
  files: ['test/**/*.ts'],
  rules: {
    'no-restricted-syntax': [
      'error',
      ...houseSyntax,
      {
        selector:
          'MemberExpression[object.name=/^(test|it|describe|suite)$/][property.name=/^(skip|only|todo|skipIf|runIf)$/]',
        message: "Skip inside the test, with a reason: context.skip('why').",
      },
      {
        selector:
          'CallExpression[callee.object.name="vi"][callee.property.name=/^wait(For|Until)$/]:not(:has(Property[key.name="timeout"]))',
        message: 'It gives up after one second, too soon for a busy machine. Use expect.poll.',
      },
      {
        selector: 'CallExpression[callee.property.name="toMatchObject"] Property > Literal[regex]',
        message: 'This matches any value. Use expect.stringMatching.',
      },
      {
        selector: 'ImportExpression[source.value="node:timers/promises"]',
        message: 'A test waits for a condition, never for time to pass.',
      },
    ],
    'no-restricted-imports': [
      'error',
      {
        paths: ['node:timers/promises', 'timers/promises'].map((name) => ({
          name,
          message: 'A test waits for a condition, never for time to pass.',
        })),
      },
    ],
  },
}

export default defineConfig([
  { ignores: ['dist/', 'coverage/', 'site/dist/'] },
  everywhere,
  library,
  commands,
  purity,
  clientPurity,
  simulation,
  tests,
])
