import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { root } from '../../repo/sources.ts'

// Each line has a place for a word: `«right|wrong»`. With the first it must compile. With the second it must not, and
// its error must show that word, or a third one if there is one.

const APP = `
import { createServer, defineRoles, defineTask, type ModelOptions, type ServerConfig, typedState } from 'skerry'
import { connect, defineAction, defineModel, type ModelClient } from 'skerry/client'
import * as react from 'skerry/react'
import { collectionOptions } from 'skerry/tanstack'
import { startTestNode } from 'skerry/testing'
import * as vue from 'skerry/vue'
import { z } from 'zod'

const Job = z.object({
  state: z.enum(['todo', 'done']),
  title: z.string(),
  owner: z.string().nullable(),
  hours: z.number(),
  cents: z.int().optional(),
})
const model = defineModel({
  'shops/{shop}/jobs/*': { schema: Job, keep: true, migrations: [{ drop: 'margin' }] },
  'shops/{shop}/mails/*': { type: {} as { dueAt: number; job: string } },
  'shops/{shop}/calls/*/*': {},
  'ping/*': {},
})
const finish = defineAction(model, 'shops/{shop}/calls/finish/*', {
  schema: z.object({ job: z.string() }),
  guess: (_read, { job }, { params }) => [{ op: 'patch', path: \`shops/\${params.shop}/jobs/\${job}\`, data: { state: 'done' } }],
  async run(read, { job }, { params, refuse }) {
    const { path, data } = (await read.get(\`shops/\${params.shop}/jobs/\${job}\`)) ?? refuse('no job')
    return { writes: [{ op: 'patch', path, data: { state: 'done' } }], result: { hours: data.hours } }
  },
})
const ping = defineAction(model, 'ping/*', { schema: z.number(), run: () => [] })
const options: ModelOptions<typeof model> = { model, actions: [finish, ping] }
const node = await createServer(options)
const client: ModelClient<typeof model> = connect('/', { model, offline: true })
declare const shop: string

// Programs without a model
type Paths = { 'jobs/*': z.infer<typeof Job> }
const byPaths = connect<Paths>('/', { offline: true })
declare const anyGlobs: string[]
void byPaths.sync.keep('any', anyGlobs)
const wrapper = (given?: ServerConfig) => createServer({ ...given, memory: true })
export const wrappers: (typeof createServer)[] = [wrapper]
export const given: Parameters<typeof createServer>[0] = { filters: { 'a/*': { write: (path) => path.length } } }
`

const JOBS = '`shops/${shop}/jobs/*`'
const JOB = "'shops/a/jobs/1'"
const declare = (parts: string) => `defineModel({ 'jobs/*': { schema: Job, ${parts} } })`
const act = (parts: string) => `defineAction(model, 'shops/{shop}/calls/other/*', { ${parts} })`
const permit = (parts: string) =>
  `defineRoles(model, { clerk: [{ verbs: ['read'], paths: ['shops/{team}/jobs/*'], ${parts} }] })`

const LINES = [
  'client.get(`shops/${shop}/«jobs|jbos»/1`)',
  `client.patch(${JOB}, { «title|titel»: '' })`,
  `client.patch(${JOB}, { «owner|title|null»: null })`,
  `client.list(${JOBS}, { where: { state: '«todo|tood»' } })`,
  `client.count(${JOBS}, { sum: ['hours', '«cents|cnets»'] })`,
  `client.count(${JOBS}, { sum: ['hours', 'cents'] }).then(({ sums }) => sums.«cents|cnets» + 1)`,
  `client.watchCount(${JOBS}, { sum: 'hours', groupBy: '«state|staet»' }, ({ sum }) => sum + 1)`,
  "client.call(finish, { shop }, { «job|jbo»: '' })",
  "client.call(finish, { «shop|shpo»: shop }, { job: '' })",
  "client.call(finish, { shop }, { job: '' }).then(({ result }) => result?.«hours|huors»)",
  "client.call(ping, «1|'1'|string»)",
  "client.sync.keep('today', [`shops/${shop}/«jobs|jbos»/*`])",
  `client.sync.keep('today', [{ glob: ${JOBS}, where: { «state|staet»: 'todo' } }])`,
  "connect('/', { model, offline: true, keep: [{ glob: 'shops/*/jobs/*', index: ['«title|titel»'] }] })",
  "byPaths.sync.keep('today', ['«jobs|jbos»/*'])",
  "connect<Paths>('/', { offline: true, keep: [{ glob: 'jobs/*', index: ['«title|titel|KeepIsNotAmong»'] }] }).get('jobs/1')",
  `react.useWatch(client, ${JOBS}).value?.[0]?.data.«title|titel»`,
  `react.useCount(client, ${JOBS}, { sum: ['hours'] }).value?.sums.«hours|huors»`,
  `vue.useWatch(client, ${JOBS}).value.value?.[0]?.data.«title|titel»`,
  `vue.useCount(client, ${JOBS}, { sum: ['hours'] }).value.value?.sums.«hours|huors»`,
  `client.watch(${JOBS}).subscribe((jobs) => jobs[0]?.data.«title|titel»)`,
  `((row: Parameters<ReturnType<typeof jobs>['getKey']>[0]) => row.data.«title|titel»)`,
  "defineAction(model, '«shops|shpos»/{shop}/calls/other/*', { run: () => [] })",
  act('run: (_read, _args, { params }) => (params.«shop|shpo», [])'),
  act(`run: () => [{ op: 'patch', path: ${JOB}, data: { state: '«done|doen»' } }]`),
  act(`run: () => [{ op: 'patch', path: ${JOB}, data: { hours: 1, «title|titel»: '' } }]`),
  act(
    `run: () => [], guess: () => [{ op: 'patch', path: ${JOB}, data: { hours: 1, «title|titel»: '' } }]`,
  ),
  "defineTask(model, 'shops/{shop}/«mails|mials»/*', { effect() {} })",
  "defineTask(model, 'shops/{shop}/mails/*', { effect: (_read, data) => data.«job|jbo» })",
  declare("keep: { where: { «state|staet»: 'todo' } }"),
  declare("index: ['«title|titel»']"),
  declare("unique: ['«title|titel»:folder']"),
  declare("migrations: [{ drop: 'old' }, { to: '«title|titel»', default: '' }]"),
  "defineModel({ 'visits/*': { type: {} as { begunAt: «string|Date|begunAt» } } })",
  "createServer({ model, filters: { 'shops/{shop}/«jobs|jbos»/*': { write() {} } } })",
  "createServer({ model, filters: { 'shops/{shop}/jobs/*': { write: (_path, job) => void job.«title|titel» } } })",
  "defineRoles(model, { clerk: [{ verbs: ['read'], paths: ['shops/{team}/«jobs|jbos»/*'] }] })",
  permit("where: { «owner|onwer»: '{sub}' }"),
  permit("where: { $or: [{ state: 'done' }, { «owner|onwer»: '{sub}' }] }"),
  permit("hide: ['«cents|cnets»']"),
  permit("hide: ['«cents|hours|hiddenFieldMustBeOptional»']"),
  permit("hide: ['«margin|magrin»']"),
  "defineRoles(model, { clerk: [{ verbs: ['read'], paths: ['shops/{«team|shop»}/jobs/*'] }] })",
  permit("«hide|hdie»: ['cents']"),
  `typedState(model, node.state).patch(${JOB}, { «title|titel»: '' })`,
  'startTestNode(options, { users: { ada: [] } }).then(({ users }) => users.«ada|adda».client.call)',
]

const START = `${APP}const jobs = () => collectionOptions(() => client.watch(${JOBS}))\n`

const readWords = (line: string) => /«(.*)»/.exec(line)![1]!.split('|')

function writeProject(): string {
  const dir = scratchDir()
  mkdirSync(join(dir, 'node_modules'))
  symlinkSync(root, join(dir, 'node_modules/skerry'))
  for (const name of ['zod', '@types'])
    symlinkSync(join(root, 'node_modules', name), join(dir, 'node_modules', name))
  for (const [at, name] of ['right.mts', 'wrong.mts'].entries()) {
    const lines = LINES.map((line) => `void (${line.replace(/«.*»/, () => readWords(line)[at]!)})`)
    writeFileSync(join(dir, name), START + lines.join('\n'))
  }
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    module: 'nodenext',
    target: 'esnext',
    types: ['node'],
  }
  writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
  return dir
}

test.each(['typescript', 'typescript-7'])(
  '%s names each mistake of an app with a model',
  (name) => {
    const tsc = [join(root, 'node_modules', name, 'bin/tsc'), '--pretty', 'false']
    const { stdout } = spawnSync(process.execPath, tsc, { cwd: writeProject(), encoding: 'utf8' })
    const errors = stdout.split(/\n(?=\S)/)
    expect(errors.filter((error) => !error.startsWith('wrong.mts'))).toEqual([])
    const firstLine = START.split('\n').length
    const missed = LINES.filter((line, at) => {
      const own = errors.filter((error) => error.startsWith(`wrong.mts(${firstLine + at},`))
      return !own.join().includes(readWords(line).at(-1)!)
    })
    expect(missed).toEqual([])
  },
)
