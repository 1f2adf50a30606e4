import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import type { Env } from '../../src/core/env.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'

/** The timeouts of events for a test that expects answers. A busy machine can miss the default of one second. */
export const PATIENT_EVENTS = { replicaTimeoutMs: 60_000, putTimeoutMs: 120_000 }

/** A node in memory on a free port, closed when the test ends. */
export async function runningNode(options: ServerOptions = {}, env?: Env): Promise<Server> {
  const server = await createServer({ port: 0, memory: true, ...options }, env)
  onTestFinished(() => server.close())
  await server.listen()
  return server
}

/**
 * One node for all tests of a file that only read or are refused. Call this at the top level, and the function that it
 * returns in each test. A test fails if it changes the store, so none can come to rely on another.
 * @param fill writes the entries that all these tests expect
 */
export function sharedNode(
  options: ServerOptions = {},
  fill?: (server: Server) => Promise<unknown>,
): () => Server {
  let server: Server | undefined
  beforeAll(async () => {
    server = await createServer({ port: 0, memory: true, ...options })
    await server.listen()
    await fill?.(server)
  })
  afterAll(async () => {
    await server?.close()
    server = undefined
  })
  return () => {
    const { seq } = server!.store
    onTestFinished(() => expect(server!.store.seq, 'a test wrote to a shared node').toBe(seq))
    return server!
  }
}

/** Starts a node whose time slices never run out, so that a slow machine can't spread writes over several turns. */
export function unslicedNode(): Promise<Server> {
  return runningNode({}, { ...machineEnv, monotonicMs: () => 0 })
}

/** The code of a JSON error, and the status it came with. */
export async function failure(response: Response): Promise<{ status: number; code: unknown }> {
  const { code, message } = (await response.json()) as { code: unknown; message: unknown }
  if (typeof message !== 'string' || message === '') throw new Error('an error without a message')
  return { status: response.status, code }
}
