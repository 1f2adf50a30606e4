import { once } from 'node:events'
import { expect, test } from 'vitest'
import { Emitter } from '../../src/core/emitter.ts'
import { machineEnv } from '../../src/server/machine/env.ts'

class Bell extends Emitter<{ ring: [times: number]; error: [error: Error] }> {
  constructor() {
    super(machineEnv)
  }

  ring(times: number): void {
    this.emit('ring', times)
  }

  get waiting(): number {
    return this.listeners('ring').length + this.listeners('error').length
  }
}

test('a listener that waits for the next event can be taken back', () => {
  const bell = new Bell()
  const heard: number[] = []
  const listener = (times: number) => heard.push(times)
  bell.once('ring', listener).off('ring', listener)
  bell.ring(1)
  expect(heard).toEqual([])
})

test("a listener of `once` is called once, and Node's names add and remove a listener", () => {
  const bell = new Bell()
  const heard: number[] = []
  const listener = (times: number) => heard.push(times)
  bell.once('ring', (times) => heard.push(-times)).addListener('ring', listener)
  for (const times of [1, 2]) bell.ring(times)
  bell.removeListener('ring', listener).ring(3)
  expect(heard).toEqual([-1, 1, 2])
})

test("Node's once leaves no listener behind", async () => {
  const bell = new Bell()
  const rung = once(bell as unknown as NodeJS.EventEmitter, 'ring')
  bell.ring(3)
  expect(await rung).toEqual([3])
  expect(bell.waiting).toBe(0)
})

test('an async listener of one put is held to the callback that it declares', async () => {
  const storage = { put: (_key: string, _event: unknown, stored: () => void) => stored() }
  const { createCoordinator } = await import('../../src/events.ts')
  const coordinator = createCoordinator(storage, { replicationFactor: 2 })
  coordinator.addPeer({ id: 'a' })
  coordinator.once('_put', async (_peer, _key, _event, callback) => {
    setImmediate(() => callback(new Error('refused')))
  })
  const put = coordinator.put('key', {}, 'ALL')
  await expect(put).rejects.toMatchObject({ code: 'SKERRY_EVENTS_FAILED' })
  await coordinator.close()
})
