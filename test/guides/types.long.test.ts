import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { root } from '../repo/sources.ts'
import { type Block, blocks } from './blocks.ts'

/** What blocks use without declaring it: the results of earlier blocks, and the reader's own code. */
const CONTEXT = `
declare const createServer: typeof import('skerry').createServer
declare const connect: typeof import('skerry/client').connect
declare const server: import('skerry').Server
declare const client: import('skerry/client').Client
declare const cluster: import('skerry/cluster').Cluster
declare const url: string, token: string, password: string, guest: string
declare const blob: Blob, image: HTMLImageElement
interface User { name: string }
interface Article { name: string; group: string; stock: number }
interface Task { title: string; status: string; priority: number; due: string; votes: number }
interface Sale { cents: number }
declare function render(value: unknown): void
declare function log(...values: unknown[]): void
declare function warn(message: string): void
declare function poll(key: string, page: number, options: { signal: AbortSignal }): Promise<string>
declare function save(result: string, epoch: number): Promise<void>
declare function finish(slots: readonly { slot: number; epoch: number }[]): Promise<void>
declare function readAllPairs(name: string): Promise<[string, string][]>
declare function writeInOneTransaction(name: string, changes: ReadonlyMap<string, string | null>): Promise<void>
// These packages are not installed, so only the guide's use of Skerry is checked.
declare module 'expo-*'
declare module 'react-native'
`

const compilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  target: 'es2023',
  module: 'preserve',
  moduleDetection: 'force',
  allowImportingTsExtensions: true,
  jsx: 'react-jsx',
  types: ['node'],
}

/** Compiles each block as a module of a project that has the built packages, and returns the errors. */
function typeErrors(checked: readonly Block[]): string {
  const dir = scratchDir()
  const install = (name: string, from: string) =>
    symlinkSync(join(root, from), join(dir, 'node_modules', name))
  mkdirSync(join(dir, 'node_modules'))
  for (const name of readdirSync(join(root, 'node_modules'))) install(name, `node_modules/${name}`)
  install('skerry', '.')
  install('skerry-client', 'dist/client')
  writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
  writeFileSync(join(dir, 'context.d.ts'), CONTEXT)
  for (const [index, { page, file, language, code }] of checked.entries()) {
    mkdirSync(join(dir, page), { recursive: true })
    writeFileSync(join(dir, page, file ?? `${index}.${language}`), code)
  }
  const tsc = [join(root, 'node_modules/typescript-7/bin/tsc'), '--checkers', '1']
  const { status, stdout, stderr } = spawnSync(process.execPath, tsc, {
    cwd: dir,
    encoding: 'utf8',
  })
  return status === 0 ? '' : `exit ${status}\n${stdout}${stderr}`
}

// Getting started has single lines for the board, whose test compiles them in their files.
const typed = blocks.filter(
  ({ page, language }) => /^tsx?$/.test(language) && page !== 'docs/start.md',
)

test('each TypeScript block of the manual compiles in strict mode', () => {
  expect(typed.length).toBeGreaterThan(20)
  expect(typeErrors(typed)).toBe('')
})

test('a misuse of each object that blocks take for granted is an error', () => {
  const names = ['createServer', 'connect', 'server', 'client', 'cluster']
  const code = names.map((name) => `${name}.missing()`).join('\n')
  const errors = typeErrors([{ ...typed[0]!, code }])
  expect(errors.match(/'missing' does not exist/g)).toHaveLength(names.length)
})
