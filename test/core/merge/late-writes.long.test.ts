import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { versionIn } from '../../../src/core/merge/entries.ts'
import type { Filters } from '../../../src/state/rules/filters.ts'
import type { ClientWrite } from '../../../src/state/writes/client-write.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { runCount } from '../../support/tiers.ts'
import { PATH, type Shop, shop } from './shop.ts'

// Random histories of three nodes with a write filter, and of two devices that deliver late, at any node, and again if
// an answer is lost.

const RUNS = runCount(40, { long: 200, soak: 2000 })
const DEVICES = ['a'.repeat(32), 'b'.repeat(32)]
const FIRST = { days: 1, rate: 1, note: 0, status: 0, sold: 0 }

type Claim = typeof FIRST & { total: number }

const RESET = -1
const totalFor = ({ days, rate, sold }: Claim) => days * rate + sold

const filters: Filters = {
  'stock/*': {
    write(_path, claim: Claim, { before }) {
      const isChanged = before && (before.data as Claim).days !== claim.days
      return { ...claim, total: totalFor(claim), ...(isChanged && { status: RESET }) }
    },
  },
}

const step = fc.record({
  does: fc.constantFrom('write', 'queue', 'queue', 'deliver', 'deliver', 'send'),
  kind: fc.constantFrom('patch', 'patch', 'patch', 'patch', 'add', 'add', 'set'),
  names: fc.subarray(['days', 'rate', 'note', 'status'], { minLength: 1, maxLength: 2 }),
  at: fc.nat(2),
  other: fc.nat(2),
  device: fc.nat(1),
  count: fc.integer({ min: 1, max: 3 }),
  isAnswered: fc.boolean(),
})
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

/** Two queued writes and a newer one, after which the second meets a raised value. Chance alone rarely does that. */
const contest = step.map((each): Step[] => [
  { ...each, does: 'queue', kind: 'patch', names: ['days'] },
  { ...each, does: 'queue', kind: 'patch', names: ['status', 'note'] },
  { ...each, does: 'write', kind: 'patch', names: ['status', ...each.names] },
])

const history = fc
  .array(fc.oneof({ arbitrary: step, weight: 8 }, contest), { minLength: 10, maxLength: 40 })
  .map((steps) => steps.flat())

type Made = Pick<ClientWrite, 'kind' | 'path' | 'data' | 'stamp'>

const claimAt = (node: Shop) => JSON.parse(node.data()!) as Claim

function makeWrite({ kind, names }: Step, value: number, stamp: bigint): Made {
  const fields = Object.fromEntries(names.map((name) => [name, value]))
  const data = kind === 'add' ? { sold: value } : kind === 'set' ? { ...FIRST, ...fields } : fields
  return { kind, path: PATH, data: JSON.stringify(data), stamp }
}

/** The fields that the filter leaves alone, if all writes had been made in one place in the order of their times. */
function replay(writes: readonly Made[]) {
  let claim = FIRST
  for (const { kind, data } of writes) {
    const fields = JSON.parse(data) as Claim
    claim = kind === 'add' ? { ...claim, sold: claim.sold + fields.sold } : { ...claim, ...fields }
  }
  const { days, rate, note, sold } = claim
  return { days, rate, note, sold }
}

/** Delivers a write, and checks what it has left at that node. */
async function deliver(node: Shop, device: string, write: Made, isRepeat: boolean): Promise<void> {
  const before = claimAt(node)
  const origin = versionIn(await node.entry()).fields.get('status')?.assignment?.author.origin
  const [outcome] = await node.state.deliver(device, [write])
  const after = claimAt(node)
  if (outcome !== 'written' && outcome !== 'partly') return expect(after).toEqual(before)
  expect(after.total).toBe(totalFor(after))
  if (after.days !== before.days) return expect(after.status).toBe(RESET)
  const { status } = JSON.parse(write.data) as Partial<Claim>
  if (status !== undefined && !isRepeat && origin?.endsWith(device))
    expect(after.status, "the device's next write").toBe(status)
}

async function play(steps: readonly Step[]): Promise<void> {
  const env = new VirtualEnv()
  const nodes = await Promise.all(['n0', 'n1', 'n2'].map((id) => shop(id, env, { filters })))
  const first = await nodes[0]!.set(JSON.stringify(FIRST))
  for (const node of nodes) await node.take(first)
  const queues: Made[][] = DEVICES.map(() => [])
  const made: Made[] = []
  const sent = new Set<Made>()
  async function flush(device: number, node: Shop, count: number, isAnswered: boolean) {
    for (const write of queues[device]!.slice(0, count)) {
      await deliver(node, DEVICES[device]!, write, sent.has(write))
      sent.add(write)
    }
    if (isAnswered) queues[device]!.splice(0, count)
  }
  for (const [index, each] of steps.entries()) {
    env.advance(10)
    const node = nodes[each.at]!
    if (each.does === 'send') await nodes[each.other]!.take(await node.entry())
    else if (each.does === 'deliver') await flush(each.device, node, each.count, each.isAnswered)
    else {
      const write = makeWrite(each, index + 2, env.now())
      made.push(write)
      if (each.does === 'queue') queues[each.device]!.push(write)
      else await node[write.kind as 'set' | 'patch' | 'add'](write.data)
    }
  }
  env.advance(10)
  for (const device of queues.keys()) await flush(device, nodes[device]!, Infinity, true)
  for (let round = 0; round < 3; round++)
    for (const from of nodes) for (const to of nodes) await to.take(await from.entry())
  const entries = await Promise.all(nodes.map((node) => node.entry()))
  const { data, updated, origin } = entries[0]!
  for (const entry of entries) expect(entry).toMatchObject({ data, updated, origin })
  expect(claimAt(nodes[0]!)).toMatchObject(replay(made))
}

test('late writes leave what their filter returns, count once, and converge', async () => {
  await fc.assert(fc.asyncProperty(history, play), {
    numRuns: RUNS,
  })
})
