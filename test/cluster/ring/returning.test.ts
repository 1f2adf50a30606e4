import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { newMember, parseMember } from '../../../src/cluster/member.ts'
import { slotAssignerFor } from '../../../src/cluster/ring/assigner.ts'
import { createRing } from '../../../src/cluster/ring/create.ts'
import { rebalance } from '../../../src/cluster/ring/table.ts'
import { planFor, viewOf } from '../../../src/cluster/view/view.ts'
import { at, started } from '../virtual.ts'

const IDS = ['a', 'b', 'c']
const keysUpTo = (length: number) => Array.from({ length }, (_, n) => `user:${n}`)

test.each([90, 900])(
  'a member that rejoins from a new process gets its part of %i keys back',
  async (count) => {
    const { cluster, env, registry } = await started({ slots: 600 })
    for (const id of IDS) await cluster.join(at(id))
    await cluster.distribute(keysUpTo(count))
    for (const id of IDS) {
      const before = await cluster.getNodeKeys(id)
      await cluster.stepAside(id)
      await cluster.drain(id)
      expect(await cluster.getNodeKeys(id)).toEqual([])
      expect(JSON.stringify(cluster.members())).not.toContain('formerSlots')
      const restarted = await started({ slots: 600, monitor: false }, env, registry)
      await restarted.cluster.join(at(id))
      const back = (await cluster.getNodeKeys(id)).filter((key) => before.includes(key))
      expect(back.length / before.length).toBeGreaterThan(0.9)
    }
    expect(JSON.stringify((await registry.read()).members)).not.toContain('formerSlots')
  },
)

test('a node of a ring gets its keys back, also after another one has left for good', () => {
  const ring = createRing({ slots: 600 })
  const owners = () => keysUpTo(300).map((key) => ring.getNode(key))
  for (const id of [...IDS, 'gone']) ring.add({ id })
  expect(owners()).toContain('gone')
  ring.remove('gone')
  const before = owners()
  ring.setAvailable('a', false)
  expect(owners()).not.toContain('a')
  ring.setAvailable('a', true)
  expect(owners()).toEqual(before)
})

test('former slots change neither the balance nor the number of moves', async () => {
  const table = fc.array(fc.constantFrom(...IDS), { minLength: 61, maxLength: 61 })
  const slots = fc.uniqueArray(fc.nat({ max: 60 }), { maxLength: 40 })
  const shares = [...IDS, 'd', 'e'].map((id) => ({ id, weight: 1 }))
  await fc.assert(
    fc.property(table, fc.record({ d: slots, e: slots }), (owners, former) => {
      const measure = (after: string[]) => ({
        sizes: shares
          .map(({ id }) => after.filter((owner) => owner === id).length)
          .sort((a, b) => a - b),
        moves: after.filter((id, slot) => id !== owners[slot]).length,
      })
      const preferring = rebalance(owners, shares, 1.05, new Map(Object.entries(former)))
      expect(measure(preferring)).toEqual(measure(rebalance(owners, shares, 1.05)))
    }),
  )
})

test.each([
  ['0-1', 'aabb'],
  ['damaged', 'bbaa'],
])(
  'a member that is stored with the former slots %j returns to the table %s',
  async (formerSlots, table) => {
    const [a, b] = [newMember(at('a'), 1), newMember(at('b'), 1)]
    const members = [parseMember('a', JSON.stringify({ ...a, status: 'dead', formerSlots })), b]
    const view = viewOf({ run: '', version: 1, members, owners: 'bbbb'.split(''), faults: [] })
    const assigner = slotAssignerFor(
      { algorithm: 'slots', virtualNodes: 1, balanceFactor: 1 },
      async () => [],
    )
    expect((await planFor(view, { members: [a] }, assigner)).owners.join('')).toBe(table)
  },
)
