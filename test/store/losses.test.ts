import { expect, test, vi } from 'vitest'
import { pack } from '../../src/core/codec.ts'
import { Damage } from '../../src/store/disk/damage.ts'
import type { DamageListener, Loss, LossListener, TroubleListener } from '../../src/store/engine.ts'
import { CLOCK_KEY, FORMAT_KEY, versionKey, IDENTITY_KEY } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { merge, set, version } from './suite/scene.ts'
import { passTime } from '../rules/time.ts'
import { GatedEngine } from './gate.ts'

const lossOf = (isOfAnyAge = false) => ({ why: 'cut', isOfAnyAge, settle: vi.fn(async () => {}) })

/** A durable engine whose damage and losses the test reports. A loss that is set is reported at each start. */
class ReportingEngine extends MemoryEngine {
  override readonly durable = true
  loss: Loss | undefined
  damaged!: DamageListener
  lost!: LossListener

  watchDamage(listener: DamageListener): void {
    this.damaged = listener
  }

  watchLoss(listener: LossListener): void {
    this.lost = listener
    if (this.loss) listener(this.loss)
  }
}

function scene() {
  const [env, engine] = [new VirtualEnv(), new ReportingEngine()]
  const repair = vi.fn(async (_loss: Loss | undefined) => {})
  return { env, engine, repair, damage: new Damage({ env, engine, held: engine, repair }) }
}

test('records that are found damaged within 100 ms are repaired together, and each only once', async () => {
  const { env, engine, repair, damage } = scene()
  const told = vi.fn()
  damage.watch(told)
  await engine.write([{ key: 'nwhole', value: pack(1) }])
  for (const key of [versionKey('a'), 'nbroken', 'nwhole']) {
    engine.damaged(key)
    await passTime(env, 99)
  }
  await passTime(env, 1)
  engine.damaged('nbroken')
  await passTime(env, 100)
  expect([repair.mock.calls, told.mock.calls]).toEqual([[[undefined]], [[]]])
  expect([damage.list(9), damage.paths()]).toEqual([['a', 'nbroken'], ['a']])
  damage.forget()
  damage.close()
  engine.damaged('nlate')
  expect([damage.keys, env.timers]).toEqual([['nlate'], 0])
})

test('a loss is repaired once, and one that is found meanwhile is repaired after it', async () => {
  const { env, engine, repair, damage } = scene()
  const [first, second] = [lossOf(), lossOf()]
  engine.loss = first
  repair.mockImplementationOnce(async () => engine.lost(second))
  await damage.open()
  expect(first.settle).toHaveBeenCalledOnce()
  await passTime(env, 100)
  engine.damaged('n')
  await passTime(env, 100)
  expect(repair.mock.calls.flat().map((loss) => [first, second].indexOf(loss as never))).toEqual([
    0, 1, -1,
  ])
})

test('data loss at startup leaves no timer, and is reported to listeners that come later', async () => {
  const { env, engine, damage } = scene()
  engine.loss = lossOf()
  await damage.open()
  const told = vi.fn()
  damage.watch(told)
  expect([damage.lost, told.mock.calls.length, env.timers]).toEqual(['cut', 1, 0])
})

test('a merge does not treat a damaged path as deleted, and still checks the other paths', () => {
  const { engine, damage } = scene()
  engine.damaged(versionKey('a'))
  const [both, other] = [new Set(['a', 'b']), new Set(['b'])]
  expect(damage.expecting({ peer: 'p', deleted: both })).toMatchObject({ deleted: other })
  expect(damage.expecting({ peer: 'p', doubted: both })).toMatchObject({ doubted: other })
})

test('a second after its start a store reads all its records, unless it closes first', async () => {
  const [env, engine] = [new VirtualEnv(), new ReportingEngine()]
  await (await LocalStore.open(engine, env)).close()
  expect(env.timers).toBe(0)
  const store = await LocalStore.open(engine, env)
  await set(store, 'a', '1')
  const [walk, scan] = [vi.spyOn(engine, 'walk'), vi.spyOn(engine, 'scan')]
  await passTime(env, 999)
  expect(walk).not.toHaveBeenCalled()
  await passTime(env, 1)
  expect([walk.mock.calls, scan.mock.calls]).toEqual([
    [[{ by: 'path', pattern: '**', limit: 250 }]],
    [[{ from: '', to: '\x7f', limit: 250 }]],
  ])
})

test.each([
  ['an old clock', [{ key: CLOCK_KEY, value: pack([1, 0n]) }]],
  ['no record of its own', [FORMAT_KEY, IDENTITY_KEY, CLOCK_KEY].map((key) => ({ key }))],
])(
  'a store that a salvage left with %s continues after its entries, in a new epoch',
  async (_, ops) => {
    const [env, engine] = [new VirtualEnv(), new ReportingEngine()]
    const before = await LocalStore.open(engine, env, { nodeId: 'here' })
    await set(before, 'a', '1')
    await before.saveNotes([{ name: 'n', value: pack(1) }])
    // Neither an import without an origin nor the version of a peer names this node.
    await before.merge([version('b', 1, '1', '')], { peer: '' })
    await merge(before, version('c', 9, '1'))
    await engine.write(ops)
    engine.loss = lossOf(true)
    const store = await LocalStore.open(engine, env)
    expect([store.nodeId, store.epoch === before.epoch]).toEqual(['here', false])
    expect(await set(store, 'd', '1')).toMatchObject({
      seq: 4,
      entry: { created: version('c', 9, '1').created + 1n },
    })
  },
)

test('the decide callback of a write learns whether its path is damaged', async () => {
  const engine = new ReportingEngine()
  const store = await LocalStore.open(engine, new VirtualEnv())
  await set(store, 'whole', '1')
  for (const path of ['broken', 'whole']) engine.damaged(versionKey(path))
  const decide = vi.fn<(held: unknown, isDamaged?: boolean) => undefined>()
  await store.write(['broken', 'whole', 'missing'].map((path) => ({ path, decide })))
  expect(decide.mock.calls.map(([, isDamaged]) => isDamaged)).toEqual([true, false, false])
})

test('a disk that fails refuses the writes that wait, but not the one under way', async () => {
  let report!: TroubleListener
  const watchTrouble = (listener: TroubleListener) => void (report = listener)
  const engine = Object.assign(new GatedEngine(new MemoryEngine()), { watchTrouble })
  const store = await LocalStore.open(engine, new VirtualEnv())
  const arrived = engine.hold()
  const first = set(store, 'a', '1')
  await arrived
  const waiting = set(store, 'b', '1')
  report({ kind: 'failed', why: 'EIO' })
  await expect(waiting).rejects.toMatchObject({ code: 'SKERRY_STORE_FAILED' })
  report(undefined)
  engine.letGo()
  await Promise.all([first, store.close()])
  expect([engine.held('a')?.seq, engine.held('b')]).toEqual([1, undefined])
})

test('a store that fails to open after a loss leaves no timer behind', async () => {
  const [engine, env] = [new MemoryEngine(), new VirtualEnv()]
  const settle = () => Promise.reject(new Error('the disk fails'))
  const watchLoss = (listener: (loss: Loss) => void) =>
    listener({ why: 'lost', isOfAnyAge: false, settle })
  await expect(LocalStore.open(Object.assign(engine, { watchLoss }), env)).rejects.toThrow(
    'the disk fails',
  )
  expect(env.timers).toBe(0)
})
