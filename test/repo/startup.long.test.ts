import { expect, test } from 'vitest'
import { BARE_COMMAND } from '../../src/cli/bench/flags.ts'
import { commandFiles } from '../../src/cli/commands.ts'
import { Command } from 'commander'
import { importGraph, loadedWith } from './sources.ts'

// Every command waits for what it loads, so a heavy package at the top of a file is paid for by each script
// that calls `skerry get` in a loop. These tests hold what is loaded, which is the same on every machine.

/** Modules that every command may load. */
const LIGHT = ['commander', 'proxy-from-env', 'string-width']

/** Modules that a command may load besides, if its flags or the terminal call for it. */
const ON_DEMAND = ['cli-progress', 'https-proxy-agent']

/** Packages and folders that are loaded with a file, by the file that names them. */
function reached(start: string, importsOf: (path: string) => ReturnType<typeof loadedWith>) {
  const files = new Set([start])
  const packages = new Set<string>()
  for (const path of files) {
    const imports = importsOf(path)
    imports.files.forEach((file) => files.add(file))
    imports.packages
      .filter((name) => !/^(node:|#)/.test(name))
      .forEach((name) => packages.add(name))
  }
  return { files: [...files], packages: [...packages] }
}

test('a command is known before anything heavy is loaded', () => {
  const graph = importGraph()
  const files = graph.get('src/cli/commands.ts')!.files
  for (const path of ['src/cli/main.ts', ...files]) {
    const { packages } = reached(path, loadedWith)
    expect({ path, packages: packages.filter((name) => !LIGHT.includes(name)) }).toEqual({
      path,
      packages: [],
    })
  }
})

test('a command that asks a node never loads one', () => {
  const graph = importGraph()
  for (const path of [
    'src/cli/data/data.ts',
    'src/cli/data/history.ts',
    'src/cli/admin/withheld.ts',
    'src/cli/admin/events.ts',
    'src/cli/transfer/export.ts',
    'src/cli/transfer/import.ts',
    'src/cli/status/commands.ts',
  ]) {
    const { files } = reached(path, loadedWith)
    const all = files.flatMap((file) => graph.get(file)!.packages)
    const packages = all.filter((one) => !/^node:/.test(one))
    expect([...LIGHT, ...ON_DEMAND], path).toEqual(expect.arrayContaining(packages))
    const folders = files.filter(
      (file) =>
        !/^src\/(cli|core|runtime|events|cluster\/ring|features\/(transfer|status))\//.test(file),
    )
    expect({ path, folders }).toEqual({ path, folders: [] })
  }
})

test('a node loads what only some nodes need when it turns out to be one of them', () => {
  const { files, packages } = reached('src/cli/serve/service.ts', loadedWith)
  const rare = [
    'ajv',
    'ajv/dist/2020.js',
    'ajv-formats',
    'ioredis',
    'jose',
    'undici',
    '@fastify/rate-limit',
  ]
  expect(packages.filter((name) => rare.includes(name))).toEqual([])
  expect(files.filter((path) => path.startsWith('src/events/'))).toEqual([
    'src/events/plugin.ts',
    'src/events/server/table.ts',
  ])
  expect(packages).toContain('fastify')
})

test.each(['index', 'cluster', 'events', 'client', 'testing'])(
  'importing %s loads no package that only some programs need',
  (door) => {
    const { packages } = reached(`src/${door}.ts`, loadedWith)
    const rare = /^(ajv|better-auth|ioredis|jose|undici|pg|@prometheus-io|classic-level)/
    expect(packages.filter((name) => rare.test(name))).toEqual([])
  },
)

test('each command is found by its name', async () => {
  for (const { names, load } of commandFiles) {
    const program = new Command()
    ;(await load())(program, 'main.js')
    expect(program.commands.map((command) => command.name())).toEqual(names)
  }
  expect(commandFiles.flatMap(({ names }) => names)).toContain(BARE_COMMAND)
})
