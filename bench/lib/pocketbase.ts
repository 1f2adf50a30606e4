import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { freePort, Program } from './program.ts'

export const POCKETBASE = 'pocketbase'

/** The URL of the records that anybody may read and write. */
export const RECORDS = '/api/collections/rows/records'

/** PocketBase takes ids of exactly 15 characters. */
export function recordId(n: number): string {
  return String(n).padStart(15, '0')
}

/** Starts an empty PocketBase. It gets a superuser first, or it would open a browser to ask for one. */
export async function startPocketBase() {
  const port = await freePort()
  const [identity, password] = ['bench@example.com', randomUUID()]
  const program = await Program.start(POCKETBASE, port, (dir) => {
    const common = ['--dir', join(dir, 'data'), '--dev=false']
    execFileSync(POCKETBASE, ['superuser', 'upsert', identity, password, ...common])
    return ['serve', '--http', `127.0.0.1:${port}`, ...common]
  })
  let token = ''
  async function ask(method: string, path: string, body: object): Promise<unknown> {
    const headers = { 'content-type': 'application/json', authorization: token }
    const request = { method, headers, body: JSON.stringify(body) }
    const answer = await fetch(`http://127.0.0.1:${port}${path}`, request)
    if (!answer.ok) throw new Error(`PocketBase, ${method} ${path}: ${await answer.text()}`)
    return answer.json()
  }
  /** Creates the collection of {@link RECORDS}. */
  async function createCollection(): Promise<void> {
    const signIn = '/api/collections/_superusers/auth-with-password'
    token = ((await ask('POST', signIn, { identity, password })) as { token: string }).token
    // By default it stores a line for each request, which the other sides don't.
    await ask('PATCH', '/api/settings', { logs: { maxDays: 0 } })
    const fields = [
      { name: 'text', type: 'text' },
      { name: 'cents', type: 'number' },
    ]
    await ask('POST', '/api/collections', { name: 'rows', fields, viewRule: '', createRule: '' })
  }
  const { pid } = program
  return { port, pid, createCollection, stop: () => program.stop() }
}
