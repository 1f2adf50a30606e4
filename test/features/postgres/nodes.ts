import { expect, onTestFinished } from 'vitest'
import type { Env } from '../../../src/core/env.ts'
import { createServer, type Server } from '../../../src/index.ts'
import { type PostgresStoreOptions, postgresStore } from '../../../src/postgres.ts'
import { leaseMs, timeoutMs } from './scene.ts'

export type Options = NonNullable<Parameters<typeof createServer>[0]>

/** Starts a node that ends with the test. */
export async function started(options: Options, time?: Env): Promise<Server> {
  const node = await createServer({ port: 0, ...options }, time)
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

export function serverOn(url: string, store: PostgresStoreOptions, options: Options = {}) {
  return started({ store: postgresStore(url, { leaseMs, timeoutMs, ...store }), ...options })
}

export async function dataOf(node: Server, glob: string): Promise<Record<string, unknown>> {
  return Object.fromEntries((await node.state.list(glob)).map(({ path, data }) => [path, data]))
}

/** The status of the answer, and the code of its error. With a body, the request is a write. */
export async function answerOf({ url }: { url: string }, path: string, body?: string) {
  const response = await fetch(`${url}/${path}`, body === undefined ? {} : { method: 'POST', body })
  return `${response.status} ${/SKERRY_\w+/.exec(await response.text())?.[0] ?? ''}`.trim()
}

export async function ready(...nodes: { url: string }[]): Promise<void> {
  for (const node of nodes) await expect.poll(() => answerOf(node, 'readyz')).toBe('200')
}
