import { expect } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'

export const LAMP = { price: 10, left: 100 }
export const history = { 'stock/*': 20 }

/** Returns a time that is after all writes so far, and before all further ones. */
export async function moment({ store }: Server): Promise<string> {
  const time = store.time() / 1_000_000n + 1n
  await expect.poll(() => store.time() / 1_000_000n > time, { interval: 1 }).toBe(true)
  return new Date(Number(time)).toISOString()
}

export async function office(options: ServerOptions = {}) {
  const node = await runningNode({ history, ...options })
  for (const name of ['lamp', 'rug']) await node.state.set(`stock/${name}`, LAMP)
  const since = await moment(node)
  const command = (...flags: string[]) => [
    'revert',
    '**',
    '--since',
    since,
    '--url',
    node.url,
    ...flags,
  ]
  const held = async () =>
    Object.fromEntries((await node.state.list('stock/*')).map(({ index, data }) => [index, data]))
  return { node, state: node.state, command, held }
}

/** Makes a mistake at a node, and returns a function that reverts it there. */
export async function mistakeAt(node: Server, path: string, op: 'set' | 'patch', data: object) {
  const since = await moment(node)
  await node.state[op](path, data)
  const period = ['--since', since, '--until', await moment(node)]
  return (...flags: string[]) => run(['revert', path, ...period, '--url', node.url, ...flags])
}

export function failsFor(peer: string) {
  return {
    code: 1,
    stdout: expect.stringMatching(`stock/[^]* at or behind ${peer} may be missing`) as string,
  }
}
