import { describe, expect, test } from 'vitest'
import type { Entry } from '../../../src/core/entry.ts'
import { diagnoseSync } from '../../../src/sync/findings.ts'
import { undeclaredIn } from '../../repo/records.ts'
import { disk, remove } from '../absence.ts'
import { type LoopNode, put } from '../loop.ts'
import { OUTCOMES, type Pattern } from './outcomes.ts'
import { AGE_MS, EvictionScene, SALES } from './scene.ts'

const PATTERNS = {
  pulled: { directions: new Map([[SALES, 'pull' as const]]), evict: new Map() },
  pushed: { directions: new Map([[SALES, 'push' as const]]), evict: new Map() },
  evicted: { directions: new Map([[SALES, 'push' as const]]), evict: new Map([[SALES, AGE_MS]]) },
  'two-way': { directions: new Map(), evict: new Map() },
}

/** Long enough to link and repair, and too short to evict a new entry. */
const SETTLE_MS = 10_000

/** Writes `a` and `x`, backs both nodes up, writes `b`, deletes `x`, and waits for eviction. */
async function prepare(pattern: Pattern) {
  const options = PATTERNS[pattern]
  const scene = await EvictionScene.open({}, options)
  const writer = pattern === 'pulled' ? scene.office : scene.shop
  for (const path of ['sales/a', 'sales/x']) await put(writer, path, 'original')
  await scene.pass(1000)
  const [restoreLeader, snapshot] = [scene.backUp(), disk(scene.shop.engine.copy())]
  await scene.pass(1000)
  await put(writer, 'sales/b', 'original')
  await remove(writer, 'sales/x')
  await scene.pass()
  return { scene, pattern, options, restoreLeader, snapshot, follower: () => scene.shop }
}

type Setup = Awaited<ReturnType<typeof prepare>>

const EVENTS: Record<keyof typeof OUTCOMES, (setup: Setup) => Promise<unknown>> = {
  nothing: ({ scene }) => scene.pass(1000),
  'leader restored': ({ restoreLeader }) => restoreLeader(),
  'leader restored, then `recover`': async ({ scene, restoreLeader }) => {
    await restoreLeader()
    await scene.pass(SETTLE_MS)
    await scene.office.sync.recover({ from: 'shop' })
  },
  'leader on an empty disk': ({ scene }) => scene.start('office', { engine: disk() }),
  'follower rolled back': ({ scene, options, snapshot }) =>
    scene.startShop({ ...options, engine: snapshot }),
  'follower on an empty disk': ({ scene, options }) =>
    scene.startShop({ ...options, engine: disk() }),
  'follower replaced under a new id': async (setup) => {
    const { scene, options } = setup
    await scene.shop.sync.stop()
    const replacement = await scene.start('other', { ...options, leader: 'office', keys: [SALES] })
    setup.follower = () => replacement
  },
  'follower forgotten, and back with `x` after the purge': async ({ scene, options, snapshot }) => {
    await scene.shop.sync.stop()
    await scene.start('office', { keepTombstones: 0, collectIntervalMs: 1000 })
    await scene.office.sync.forget('shop')
    await scene.pass(SETTLE_MS)
    expect(await scene.office.store.newest('sales/x')).toBeUndefined()
    await scene.startShop({ ...options, engine: snapshot })
  },
  'changed to two-way, or from that to pulled': ({ scene, pattern }) =>
    scene.startShop(PATTERNS[pattern === 'two-way' ? 'pulled' : 'two-way']),
}

/** Lists a node's entries in the notation of {@link OUTCOMES}. */
async function contentsOf({ store }: LoopNode): Promise<string> {
  const nameOf = ({ path, data }: Entry) => {
    const name = path.at(-1)!
    if (data === null) return `-${name}`
    return data === '"original"' ? name : name.toUpperCase()
  }
  const visible = (await store.list(SALES)).entries.map(nameOf)
  const withheld = (await store.withheld(10)).map(({ entry }) => `(${nameOf(entry)})`)
  return [...visible.sort(), ...withheld].join(' ') || '-'
}

describe.each(Object.keys(OUTCOMES) as (keyof typeof OUTCOMES)[])('%s', (event) => {
  test.each(Object.keys(PATTERNS) as Pattern[])('%s pattern', async (pattern) => {
    const setup = await prepare(pattern)
    const { scene } = setup
    await EVENTS[event](setup)
    await scene.pass(SETTLE_MS)
    const follower = setup.follower()
    if (!(await follower.store.read('sales/a'))) await put(follower, 'sales/a', 'created again')
    await scene.pass(2000)

    const nodes = [scene.office, follower]
    const contents = (await Promise.all(nodes.map(contentsOf))).join(' / ')
    const findings = nodes.flatMap(({ sync }) => diagnoseSync(sync.status()).findings ?? [])
    const kinds = new Set(findings.map(({ kind }) => kind).filter((kind) => kind !== 'withheld'))
    expect(follower.sync.status().links).toMatchObject([{ open: true, unrepaired: [] }])
    expect([contents, ...kinds].join(', ')).toBe(OUTCOMES[event][pattern])
    for (const { store } of nodes) expect(await undeclaredIn(store)).toEqual([])
  })
})
