import { randomUUID } from 'node:crypto'
import { realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { elapsed } from './load.ts'
import { freePort, pathOf, Program } from './program.ts'

export const COUCHDB = 'couchdb'

const MAX_TRIES = 600
const RETRY_MS = 100

/** Sends JSON to a server on this machine, and resolves to its answer. */
export async function ask<T = unknown>(
  { port, headers }: { readonly port: number; readonly headers?: Record<string, string> },
  method: string,
  path: string,
  body?: unknown,
): Promise<T> {
  const answer = await fetch(`http://127.0.0.1:${port}/${path}`, {
    method,
    headers: { 'content-type': 'application/json', ...headers },
    body: body === undefined ? null : JSON.stringify(body),
  })
  if (!answer.ok) throw new Error(`${method} /${path}: ${await answer.text()}`)
  return (await answer.json()) as T
}

/** Starts a single CouchDB with these databases. They are open to all, so that no request pays for a password. */
export async function startCouchDb(...databases: string[]) {
  const [port, password] = [await freePort(), randomUUID()]
  const file = realpathSync(pathOf(COUCHDB)!)
  const environment = (dir: string) => {
    const [flags, settings] = [join(dir, 'vm.args'), join(dir, 'local.ini')]
    // Without a name, Erlang opens no port of its own. Its schedulers must not spin on the cores that the others need.
    writeFileSync(flags, '+Bd -noinput +sbwt none +sbwtdcpu none +sbwtdio none\n')
    const lines = [
      ...['[couchdb]', 'single_node=true', `database_dir=${dir}`, `view_index_dir=${dir}`],
      ...['[cluster]', 'q=1', 'n=1', '[smoosh]', `state_dir=${dir}`],
      ...['[chttpd]', 'bind_address=127.0.0.1', `port=${port}`],
      ...['[replicator]', 'startup_jitter=1', '[log]', 'level=error'],
      ...['[admins]', `bench=${password}`],
    ]
    writeFileSync(settings, `${lines.join('\n')}\n`)
    const defaults = join(file, '../../etc/default.ini')
    return { COUCHDB_ARGS_FILE: flags, COUCHDB_INI_FILES: `${defaults} ${settings}` }
  }
  const program = await Program.start(file, port, () => [], environment)
  const admin = { port, headers: { authorization: `Basic ${btoa(`bench:${password}`)}` } }
  // It listens before it has made its own databases.
  const untilReady = async () => {
    for (let tries = 1; ; tries++) {
      try {
        await ask(admin, 'GET', '_users')
        break
      } catch (error) {
        if (tries === MAX_TRIES) throw error
        await elapsed(RETRY_MS)
      }
    }
  }
  await untilReady()
  for (const name of databases) {
    await ask(admin, 'PUT', name)
    await ask(admin, 'PUT', `${name}/_security`, {})
  }
  const restart = () => program.restart().then(untilReady)
  return { port, admin, restart, pid: program.pid, stop: () => program.stop() }
}
