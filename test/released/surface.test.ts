import { Command } from 'commander'
import type TypeScript from 'typescript'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { addCommands } from '../../src/cli/commands.ts'
import { createServer, type Server } from '../../src/index.ts'
import { compiler, read } from '../repo/sources.ts'

const ts = compiler()

// Lists all that 0.9.0 offered and this version lacks, so that nothing goes unnoticed. What its manual shows may go
// only with an upgrade step in the changelog.

const readNames = (file: string) =>
  JSON.parse(read(`test/released/c1dcbf44/${file}.json`)) as Record<string, string[]>
const surface = readNames('surface')
const removed = readNames('removed')

const listKinds = (prefix: string) => Object.keys(surface).filter((kind) => kind.startsWith(prefix))

/** The members of a removed export go with it, and are not listed. */
function expectOnlyListedRemovals(kind: string, offered: Iterable<string>): void {
  const names = new Set(offered)
  const missing = surface[kind]!.filter((name) => !names.has(name))
  const outermost = missing.filter((name) => !missing.some((outer) => name.startsWith(`${outer}.`)))
  expect.soft(outermost, kind).toEqual(removed[kind] ?? [])
}

let server: Server
beforeAll(async () => {
  server = await createServer({
    memory: true,
    port: 0,
    nodesKey: 'things/*',
    cluster: { name: 'surface' },
    events: { replicationFactor: 1 },
  })
  await server.listen()
})
afterAll(() => server?.close())

const answer = async (path: string) => fetch(`${server.url}${path}`)

test(
  'the package has its exports with their members, except the listed ones',
  { timeout: 300_000 },
  () => {
    const doors = listKinds('door .').map((kind) => {
      const path = kind.slice('door .'.length)
      return { kind, file: `dist/src${path || '/index'}.d.ts` }
    })
    const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic: () => undefined }
    const options = ts.getParsedCommandLineOfConfigFile('tsconfig.json', {}, host)!.options
    const files = ts.createCompilerHost(options)
    files.jsDocParsingMode = ts.JSDocParsingMode.ParseNone
    const program = ts.createProgram(
      doors.map(({ file }) => file),
      options,
      files,
    )
    const checker = program.getTypeChecker()
    for (const { kind, file } of doors) {
      const source = program.getSourceFile(file)
      const exported = source
        ? checker.getExportsOfModule(checker.getSymbolAtLocation(source)!)
        : []
      const offered = exported.flatMap((symbol) => {
        const isAlias = (symbol.flags & ts.SymbolFlags.Alias) !== 0
        return [
          symbol.name,
          ...membersOf(isAlias ? checker.getAliasedSymbol(symbol) : symbol, checker).map(
            (member) => `${symbol.name}.${member}`,
          ),
        ]
      })
      expectOnlyListedRemovals(kind, offered)
    }
  },
)

function membersOf(symbol: TypeScript.Symbol, checker: TypeScript.TypeChecker): string[] {
  const type = checker.getDeclaredTypeOfSymbol(symbol)
  const types = type.isUnion() ? [type, ...type.types] : [type]
  const properties = types.flatMap((each) => checker.getPropertiesOfType(each))
  const declared = [...(symbol.members?.keys() ?? []), ...(symbol.exports?.keys() ?? [])]
  return [...properties.map(({ name }) => name), ...declared.map(String)]
}

test('each command takes its flags, except the listed ones', async () => {
  const program = new Command('skerry').version('0.1.0')
  await addCommands(program, 'main.js', undefined)
  for (const kind of listKinds('command ')) {
    const name = kind.slice('command '.length)
    // It hands its flags on to the simulator.
    if (name === 'sim') continue
    let command: Command | undefined = program
    for (const word of name.split(' ').filter(Boolean)) {
      command = command?.commands.find((each) => each.name() === word)
    }
    const offered = command?.options.map(({ long }) => long ?? '') ?? []
    expectOnlyListedRemovals(kind, [...offered, '--help'])
  }
})

test('a node has its routes, metrics and status fields, except the listed ones', async () => {
  const { paths } = (await (await answer('/openapi.json')).json()) as {
    paths: Record<string, object>
  }
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method} ${path}`),
  )
  expectOnlyListedRemovals('routes', routes)

  const metrics = Array.from(
    (await (await answer('/metrics')).text()).matchAll(/^# TYPE (\w+)/gm),
    ([, name]) => name!,
  )
  expectOnlyListedRemovals('metrics', metrics)

  const fields = fieldsOf(await (await answer('/_skerry/status')).json())
  expectOnlyListedRemovals('status', fields)
})

/** The names of all fields, with nested ones in dot notation. */
function fieldsOf(value: unknown): string[] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return []
  return Object.entries(value).flatMap(([name, inner]) => [
    name,
    ...fieldsOf(inner).map((field) => `${name}.${field}`),
  ])
}
