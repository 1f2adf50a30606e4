// Plants violations in a copy of the linter's configuration. A rule with a wrong pattern would pass in silence.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { read, root } from './sources.ts'

/** A file or a folder, a source text to put there, and the rule that must report it, if any. */
type Planted = [place: string, source: string, rule?: string]

const EVERYWHERE = {
  eqeqeq: 'export const same = (a: number) => a == 1',
  'max-params': 'export const sum = (a = 0, b = 0, c = 0, d = 0, e = 0) => a + b + c + d + e',
  'no-array-constructor': 'export const list = new Array(1, 2)',
  'no-unused-expressions': 'export const one = 1; one + 1',
  'no-unused-vars': 'const unused = 1; export {}',
  'no-var': 'export var one = 1',
  'prefer-const': 'let one = 1; export const two = one + 1',
  'prefer-rest-params': 'export function all() { return [...arguments].length }',
  'prefer-spread': 'export const most = Math.max.apply(Math, [1].concat(2))',
  'no-private-keyword': 'export class Box { private size = 1 }',
  'ban-ts-comment': '// @ts-ignore\nexport {}',
  'no-duplicate-enum-values': 'export enum Size { S = 1, M = 1 }',
  'no-empty-object-type': 'export type Empty = {}',
  'no-explicit-any': 'export type Loose = any',
  'no-extra-non-null-assertion': 'export const size = (text?: string) => text!!.length',
  'no-misused-new': 'export interface Box { new (): Box }',
  'no-namespace': 'export namespace Space { export const one = 1 }',
  'no-non-null-asserted-optional-chain': 'export const size = (text?: string) => text?.length!',
  'no-require-imports': "require('ws')",
  'no-this-alias': 'export function alias(this: object) { const self = this; return self }',
  'no-unnecessary-type-constraint': 'export type Same<T extends unknown> = T',
  'no-unsafe-declaration-merging': 'export interface Box { size: 1 }\nexport class Box {}',
  'no-unsafe-function-type': 'export type Callback = Function',
  'no-wrapper-object-types': 'export type Text = String',
  'prefer-as-const': 'export const one = 1 as 1',
  'prefer-namespace-keyword': 'declare module Space {}',
  'triple-slash-reference': '/// <reference path="other.ts" />\nexport {}',
  'unused directive': '// oxlint-disable-next-line no-var\nexport {}',
}

const PURE = ['core', 'store', 'state', 'sync', 'cluster', 'events', 'features/files', 'client']
const NOW = 'export const now = Date.now()'
const INSTANT = 'export const now = Temporal.Now.instant()'
const RANDOM = 'export const chance = Math.random()'
const LOG = "console.log('text')"
const WRITE = "process.stdout.write('text')"

const PLANTED: Planted[] = [
  ...['src/server', 'test/server', 'starters/till'].flatMap((folder) =>
    Object.entries(EVERYWHERE).map(([rule, source]): Planted => [folder, source, rule]),
  ),
  ['src/dashboard/view.tsx', EVERYWHERE['max-params'], 'max-params'],
  ['src/server', 'export const first = (a: number, _b: number) => a'],
  ['src/server', 'export interface Named extends Error {}'],
  ['src/server', 'Promise.resolve()', 'no-floating-promises'],
  ['test/server', 'Promise.resolve()', 'no-floating-promises'],

  ['src/server', LOG, 'no-console'],
  ['src/server', "export * from './other.ts'", 'no-export-all'],
  ['src/sim/main.ts', LOG],
  ['src/features/app/browser', LOG],
  ['src/cli', LOG, 'no-console'],
  ['src/cli', WRITE, 'no-raw-output'],
  ['src/cli/output.ts', LOG],

  ...PURE.flatMap((name): Planted[] => [
    [`src/${name}`, NOW, 'no-restricted-globals'],
    [`src/${name}`, 'globalThis.setTimeout(() => {})', 'no-restricted-globals'],
    [`src/${name}`, INSTANT, 'no-restricted-properties'],
    [`src/${name}`, RANDOM, 'no-restricted-properties'],
    [`src/${name}`, "export const order = 'a'.localeCompare('b')", 'no-restricted-properties'],
    [`src/${name}`, "import 'fs'", 'no-restricted-imports'],
    [`src/${name}`, "import 'node:fs/promises'", 'no-restricted-imports'],
  ]),
  ['src/store/sqlite', NOW],
  ['src/features/files/server', NOW],
  ['src/client', 'export const isOnline = navigator.onLine', 'no-restricted-globals'],
  ['src/client', 'AbortSignal.timeout(1)', 'no-restricted-properties'],
  ['src/client/system.ts', NOW],
  ['src/client/offline/storage/disk.ts', NOW],

  ...['src/sim', 'test/sync/sim'].flatMap((folder): Planted[] => [
    [folder, NOW, 'no-restricted-globals'],
    [folder, 'globalThis.setTimeout(() => {})', 'no-restricted-globals'],
    [folder, INSTANT, 'no-restricted-properties'],
    [folder, RANDOM, 'no-restricted-properties'],
  ]),

  ['test/server', "test.skip('title')", 'no-silent-skip'],
  ['test/server', 'vi.waitFor(() => true)', 'no-short-wait'],
  ['test/server', 'expect({}).toMatchObject({ name: /a/ })', 'no-bare-regex-match'],
  ['test/server', "import 'node:timers/promises'", 'no-restricted-imports'],
  ['test/server', "await import('node:timers/promises')", 'no-restricted-imports'],
  ['starters/till', 'vi.waitFor(() => true)'],
]

const CASES = PLANTED.map(([place, source, rule], index) => ({
  file: /\.tsx?$/.test(place) ? place : `${place}/planted-${index}.ts`,
  source,
  rule,
}))

let reports: { filename: string; code?: string; message: string; severity: string }[]

beforeAll(() => {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-test-'))
  const write = (file: string, text: string): void => {
    mkdirSync(dirname(join(dir, file)), { recursive: true })
    writeFileSync(join(dir, file), text)
  }
  for (const file of ['oxlint.config.ts', 'scripts/lint-rules.js', 'scripts/tsconfig.pure.json'])
    write(file, read(file))
  write('package.json', '{ "type": "module" }')
  write('tsconfig.json', '{ "compilerOptions": { "lib": ["es2022", "dom"], "types": [] } }')
  for (const { file, source } of CASES) write(file, source)
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'))
  const command = ['node_modules/oxlint/bin/oxlint', '--format=json', 'src', 'test', 'starters']
  const { stdout } = spawnSync(process.execPath, command, { cwd: dir, encoding: 'utf8' })
  rmSync(dir, { recursive: true })
  reports = (JSON.parse(stdout) as { diagnostics: typeof reports }).diagnostics
})

function listBrokenRules(file: string): string[] {
  return reports
    .filter(({ filename, severity }) => filename === file && severity === 'error')
    .map(({ code, message }) => /\((.+)\)/.exec(code ?? '')?.[1] ?? message)
    .map((rule) => (rule.startsWith('Unused oxlint-disable') ? 'unused directive' : rule))
}

test('the linter reports each planted violation', () => {
  expect(CASES.filter(({ file, rule }) => rule && !listBrokenRules(file).includes(rule))).toEqual(
    [],
  )
})

test('the linter allows what its configuration exempts', () => {
  const exempt = CASES.filter(({ rule }) => !rule)
  expect(exempt.filter(({ file }) => listBrokenRules(file).length > 0)).toEqual([])
})
