import { describe, expect, onTestFinished, test } from 'vitest'
import { VirtualEnv } from '../events/sim/env.ts'
import { newMember } from '../../src/cluster/member.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { openEventLog } from '../../src/events/log/log.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { GatedEngine } from '../store/gate.ts'

// Nothing is shown before it is durable. writes.test.ts holds the writes of callers to the same rule.

interface Change {
  readonly make: () => Promise<unknown>
  readonly isShown: () => boolean | Promise<boolean>
}

const KEY = keyAt(Date.UTC(2026, 0, 1, 9, 5))

async function storeOn(engine: GatedEngine): Promise<LocalStore> {
  const store = await LocalStore.open(engine, machineEnv)
  onTestFinished(() => store.close())
  return store
}

async function logOn(engine: GatedEngine) {
  const env = new VirtualEnv(1, Date.UTC(2026, 0, 1, 10, 30))
  const log = await openEventLog(engine, { env, interval: 'PT1H', closeGraceMs: 10_000 })
  log.on('error', () => undefined)
  onTestFinished(() => log.close())
  return { env, log }
}

const CHANGES: Readonly<Record<string, (engine: GatedEngine) => Promise<Change>>> = {
  'the entry of a peer': async (engine) => {
    const store = await storeOn(engine)
    const entry = { path: 'a', created: 1n, updated: 0n, origin: 'peer', data: '1' }
    return {
      make: () => store.merge([entry], { peer: 'peer' }),
      isShown: async () => store.seq > 0 || (await store.read('a')) !== undefined,
    }
  },
  'a member of a cluster': async (engine) => {
    const registry = new EmbeddedRegistry(machineEnv, {
      openStore: () => LocalStore.open(engine, machineEnv),
    })
    await registry.open(1)
    onTestFinished(() => registry.close())
    const members = [newMember({ id: 'a', address: 'localhost', port: 1 }, 1)]
    return {
      make: () => registry.commit({ base: 0, members, left: [], moves: [], owners: [''] }),
      isShown: async () => (await registry.head()).version > 0,
    }
  },
  'an event': async (engine) => {
    const { log } = await logOn(engine)
    return { make: () => log.put(KEY, {}), isShown: async () => (await log.get(KEY)) !== undefined }
  },
  'the close of an interval': async (engine) => {
    const { env, log } = await logOn(engine)
    let isClosed = false
    log.on('intervalClosed', () => (isClosed = true))
    await log.put(KEY, {})
    return { make: () => env.advance(31 * 60_000), isShown: () => isClosed }
  },
}

describe.each(Object.entries(CHANGES))('%s', (_, prepare) => {
  test('is shown once the disk has it, and not before', async () => {
    const engine = new GatedEngine(new MemoryEngine())
    const { make, isShown } = await prepare(engine)
    const arrived = engine.hold()
    const made = make()
    await arrived
    await turnEnd()
    expect.soft(await isShown()).toBe(false)
    engine.letGo()
    await made
    await expect.poll(isShown).toBe(true)
  })

  test('is not shown if the disk refuses it', async () => {
    const engine = new GatedEngine(new MemoryEngine())
    const { make, isShown } = await prepare(engine)
    const { writes } = engine
    engine.fail(new Error('the disk is full'))
    await Promise.allSettled([make()])
    engine.fail(undefined)
    expect(engine.writes).toBeGreaterThan(writes)
    expect(await isShown()).toBe(false)
  })
})
