import { expect, test } from 'vitest'
import type { DamageListener } from '../../src/store/engine.ts'
import type { StoredVersion } from '../../src/store/stored-version.ts'
import { CLOCK_KEY, FORMAT_KEY, versionKey, IDENTITY_KEY } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { version } from './suite/scene.ts'

/** A disk on which the record of one path is damaged until it is written again. */
class DamagedEngine extends MemoryEngine {
  #found: DamageListener = () => undefined
  #path: string | undefined

  watchDamage(listener: DamageListener): void {
    this.#found = listener
  }

  damage(path: string): void {
    this.#path = path
  }

  override held(path: string): StoredVersion | undefined {
    if (path !== this.#path) return super.held(path)
    this.#found(versionKey(path))
    return undefined
  }
}

test("a leader accepts a peer's copy of a damaged entry, and does not treat the entry as deleted", async () => {
  const engine = new DamagedEngine()
  const first = await LocalStore.open(engine, new VirtualEnv(), { nodeId: 'office' })
  await first.merge([version('prices/1', 10, '1')], { peer: 'shop' })
  await first.raiseHorizons([{ key: '**', stamp: first.time() }])
  // What was read before is remembered.
  const store = await LocalStore.open(engine, new VirtualEnv(), { nodeId: 'office' })
  engine.damage('prices/1')
  const { aside } = await store.merge([version('prices/1', 10, '1')], {
    ...{ peer: 'shop', repair: true },
    deleted: new Set(['prices/1']),
  })
  expect(aside).toEqual([])
})

for (const key of [FORMAT_KEY, IDENTITY_KEY, CLOCK_KEY]) {
  test(`a store whose ${key.slice(1)} was damaged continues after its newest change, in a new history`, async () => {
    const engine = new MemoryEngine()
    const first = await LocalStore.open(engine, new VirtualEnv(1), { nodeId: 'office' })
    await first.write([{ path: 'a', decide: () => '1' }])
    await first.write([{ path: 'b', decide: () => '2' }])
    const { epoch, seq } = first
    await first.close()
    // Damaged records count as not there.
    await engine.write([{ key }])

    const store = await LocalStore.open(engine, new VirtualEnv(2))
    expect([store.nodeId, store.seq, (await store.read('a'))?.data]).toEqual(['office', seq, '1'])
    expect(store.epoch).not.toBe(epoch)
    const [written] = await store.write([{ path: 'c', decide: () => '3' }])
    expect(written!.seq).toBe(seq + 1)
    const again = store.epoch
    await store.close()
    const next = await LocalStore.open(engine, new VirtualEnv(3))
    expect(next.epoch).toBe(again)
    await next.close()
  })
}
