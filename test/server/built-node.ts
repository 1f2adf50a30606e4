import { onTestFinished } from 'vitest'
import type { Env } from '../../src/core/env.ts'
import type { Server, ServerOptions } from '../../src/index.ts'

/** A node as it is built: one from the sources has no dashboard. */
export async function builtNode(options: ServerOptions, env?: Env): Promise<Server> {
  const door = new URL('../../dist/src/index.js', import.meta.url).href
  const { createServer } = (await import(door)) as typeof import('../../src/index.ts')
  const server = await createServer({ port: 0, memory: true, ...options }, env)
  onTestFinished(() => server.close())
  await server.listen()
  return server
}

export function write(url: string, path: string, data: string, method = 'POST'): Promise<Response> {
  return fetch(`${url}/${path}`, { method, body: data })
}
