/** The chat starter as `skerry new` makes it, and its node in a process of its own. */
import { execFileSync, fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Server } from '../../src/index.ts'
import { BUILT } from '../lib/node.ts'
import { freePort } from '../lib/program.ts'
import { firstOf } from '../lib/side.ts'

export const HEAP_GB = 2
export const SECRET = 'the secret of a node that only this benchmark calls'

export type Chat = Awaited<ReturnType<typeof startChat>>

/** What the benchmark uses of the starter's `node.ts` and `hosting.ts`. */
interface Starter {
  createChat(options: object, accounts: object, send: () => Promise<void>): Promise<Server>
  writeTokenFile(path: string, roles: object, operatorToken: string): void
  serve(node: Server): Promise<void>
}

/** Makes the project in `dir`, with the packages of this repository. Returns its folder. */
export function createProject(dir: string): string {
  const project = join(dir, 'chat')
  execFileSync(process.execPath, [BUILT, 'new', 'chat', project])
  symlinkSync(join(import.meta.dirname, '../../node_modules'), join(dir, 'node_modules'))
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(join(project, 'vendor/skerry'), join(project, 'node_modules/skerry'))
  return project
}

export async function importFrom<Exports>(project: string, ...files: string[]): Promise<Exports> {
  const modules = files.map((file) => import(pathToFileURL(join(project, file)).href))
  return Object.assign({}, ...(await Promise.all<object>(modules))) as Exports
}

/** Starts the project's node on the folder `data`; resolves once it listens. */
export async function startChat(project: string, data: string) {
  const token = randomUUID()
  const child = fork(import.meta.filename, [project, data, token], {
    execArgv: ['--expose-gc', `--max-old-space-size=${HEAP_GB * 1024}`],
  })
  process.on('exit', () => child.kill('SIGKILL'))
  const [url] = (await firstOf(child)) as [string]
  return {
    project,
    url,
    token,
    pid: child.pid!,
    /** Reads a route as the operator. */
    async get<Answer>(route: string): Promise<Answer> {
      const headers = { authorization: `Bearer ${token}`, accept: 'application/json' }
      const answer = await fetch(`${url}/${route}`, { headers })
      if (!answer.ok) throw new Error(`${route}: ${await answer.text()}`)
      return (await (route === 'metrics' ? answer.text() : answer.json())) as Answer
    },
    /** Measures the memory after a garbage collection. */
    async memory(): Promise<NodeJS.MemoryUsage> {
      child.send('memory')
      return (await firstOf(child))[0] as NodeJS.MemoryUsage
    },
    async [Symbol.asyncDispose](): Promise<void> {
      if (child.kill()) await once(child, 'exit')
    },
  }
}

// Like `production.ts`, which would also need HTTPS, a mail server and a place for backups.
if (import.meta.main) {
  const [project, data, token] = process.argv.slice(2) as [string, string, string]
  const starter = await importFrom<Starter>(project, 'node.ts', 'hosting.ts')
  const tokenFile = join(project, 'tokens.json')
  starter.writeTokenFile(tokenFile, {}, token)
  const port = await freePort()
  const node = await starter.createChat(
    { host: '127.0.0.1', port, data, tokenFile },
    { baseURL: `http://127.0.0.1:${port}`, secret: SECRET, trustedProxies: ['127.0.0.1'] },
    () => Promise.reject(new Error('the benchmark expects no mail')),
  )
  await starter.serve(node)
  process.on('disconnect', () => process.exit())
  process.on('message', () => {
    gc!()
    process.send!(process.memoryUsage())
  })
  process.send!(node.url)
}
