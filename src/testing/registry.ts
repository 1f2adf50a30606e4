import assert from 'node:assert/strict'
import { type Member, newMember } from '../cluster/member.ts'
import type {
  ClaimAnswer,
  Notice,
  Proposal,
  Registry,
  Right,
} from '../cluster/registry/registry.ts'

/** An empty registry that is not open yet. The suite opens and closes it. */
export interface RegistryUnderTest {
  readonly registry: Registry
  /** A second client of the same data, as another process would have it. Omit it if there can be none. */
  readonly other?: Registry | undefined
}

/** Options of {@link registrySuite}. */
export interface RegistrySuiteOptions {
  /** Registers a test: `test` of Vitest, node:test or any other framework. */
  readonly test: (name: string, body: () => Promise<void>) => void
  /** Creates the registry for one test. */
  readonly create: () => Promise<RegistryUnderTest>
}

type Scenario = (name: string, body: (registry: Registry, other: Registry) => Promise<void>) => void

const SLOTS = 16
const a = newMember({ id: 'a', address: '10.0.0.1', port: 80 }, 1)
const b = newMember({ id: 'b:{é}\n', address: '10.0.0.2', port: 80, meta: { rack: 1 } }, 1)
const everySlot = Array.from({ length: SLOTS }, (_, slot) => slot)

/**
 * Registers the conformance tests that every implementation of `Registry` must pass.
 * @example
 * registrySuite({ test, create: async () => ({ registry: new MyRegistry(await emptyDatabase()) }) })
 */
export function registrySuite({ test, create }: RegistrySuiteOptions): void {
  const scenario: Scenario = (name, body) => {
    test(name, async () => {
      const { registry, other = registry } = await create()
      try {
        await registry.open(SLOTS)
        await body(registry, other)
      } finally {
        await Promise.all([registry.close(), other.close()])
      }
    })
  }
  for (const part of [memberTests, leaderTests, keyTests, rightTests, processTests]) {
    part(scenario)
  }
}

function memberTests(scenario: Scenario): void {
  scenario('begins empty', async (registry) => {
    const { version, leadership } = await registry.head()
    assert.deepEqual([version, leadership], [0, { monitor: '', term: 0, beat: 0 }])
    const { members, owners, faults } = await registry.read()
    assert.deepEqual([members, owners, faults], [[], allOf(''), []])
  })

  scenario('a commit is one step: members, table, version and log', async (registry) => {
    const proposals = [joining(a, 0), joining(b, 1, 'a')]
    for (const proposal of proposals) assert.equal(await registry.commit(proposal), 'done')
    const { run, version, members, owners } = await registry.read()
    assert.deepEqual([version, owners, new Set(members)], [2, allOf(b.id), new Set([a, b])])
    const log = proposals.map(({ base, members, left, moves }) => ({
      version: base + 1,
      members,
      left,
      moves,
    }))
    for (const after of [0, 1, 2])
      assert.deepEqual(await registry.changesAfter(run, after), log.slice(after))
    assert.equal(await registry.changesAfter('another run', 1), undefined)
    assert.equal(await registry.changesAfter(run, 3), undefined)
  })

  scenario('a commit from an old version changes nothing', async (registry) => {
    await registry.commit(joining(a, 0))
    assert.equal(await registry.commit(joining(b, 0)), 'stale')
    assert.deepEqual((await registry.read()).members, [a])
  })

  scenario('a commit removes members', async (registry) => {
    await registry.commit(joining(a, 0))
    const moves = [{ from: 'a', to: '', slots: everySlot }]
    await registry.commit({ base: 1, members: [], left: ['a'], moves, owners: allOf('') })
    assert.equal((await registry.head()).version, 2)
    const { members, owners } = await registry.read()
    assert.deepEqual([members, owners], [[], allOf('')])
    // Leaves the table as it is, since nobody can take over from the last member.
    await registry.commit(joining(a, 2))
    await registry.commit({ base: 3, members: [], left: ['a'], moves: [], owners: allOf('a') })
    assert.equal((await registry.head()).version, 4)
  })

  scenario('one commit takes 1,500 members with a million bytes', async (registry) => {
    const members = Array.from({ length: 1_500 }, (_, index) =>
      newMember({ id: `node-${index}`, address: 'x', port: 1, meta: 'm'.repeat(700) }, 1),
    )
    await registry.commit({ base: 0, members, left: [], moves: [], owners: allOf('') })
    assert.equal((await registry.read()).members.length, 1_500)
  })

  scenario('a registry that has recovered takes no older state back', async (registry) => {
    await lead(registry)
    const { run } = await registry.head()
    await registry.restore({ run, version: 9, members: [a], owners: allOf('a'), faults: [] })
    const found = await registry.read()
    assert.deepEqual([found.run, found.version, found.members], [run, 0, []])
  })
}

function leaderTests(scenario: Scenario): void {
  scenario(
    'one of several campaigns wins, and a deposed leader can do nothing',
    async (registry) => {
      const { leadership } = await registry.head()
      const terms = await Promise.all(
        ['m1', 'm2', 'm3'].map((id) => registry.campaign(id, leadership)),
      )
      assert.deepEqual(terms.toSorted(), [1, undefined, undefined])
      assert.equal(await registry.lead(1), true)
      const led = (await registry.head()).leadership
      assert.equal(led.beat, 1)
      for (const outdated of [{ beat: 0 }, { term: 0 }, { monitor: '' }]) {
        assert.equal(await registry.campaign('m2', { ...led, ...outdated }), undefined)
      }
      assert.equal(await registry.campaign('m2', led), 2)
      assert.equal(await registry.lead(1), false)
      assert.equal(await registry.commit({ ...joining(a, 0), term: 1 }), 'deposed')
      assert.equal(await registry.commit({ ...joining(a, 0), term: 2 }), 'done')
      await registry.resign(1)
      assert.deepEqual((await registry.head()).leadership, { monitor: 'm2', term: 2, beat: 0 })
      await registry.resign(2)
      const { monitor, term } = (await registry.head()).leadership
      assert.deepEqual([monitor, term], ['', 2])
      assert.equal(await registry.lead(2), false)
    },
  )

  scenario(
    'a session is fenced only if its beat stood still, and by the leader',
    async (registry) => {
      const term = await lead(registry)
      await registry.openSession('s1', 'a b')
      assert.equal(await registry.beatSession('s1'), 'held')
      assert.deepEqual(await registry.sessions(), [{ session: 's1', worker: 'a b', beat: 1 }])
      assert.equal(await registry.fence(term, { session: 's1', worker: 'a', beat: 0 }), false)
      assert.equal(await registry.fence(term - 1, { session: 's1', worker: 'a', beat: 1 }), false)
      assert.equal(await registry.fence(term, { session: 's1', worker: 'a', beat: 1 }), true)
      assert.equal(await registry.beatSession('s1'), 'unknown')
      assert.equal(await registry.reassert({ session: 's1', worker: 'a' }, []), 'closed')
    },
  )
}

function keyTests(scenario: Scenario): void {
  scenario('keys are sets by slot, of any strings', async (registry) => {
    const odd = ['', 'a b', 'é\u0000\n', '{x}:*', '🏝️']
    assert.equal(await registry.addKeys(new Map([[0, odd]]).set(3, ['z'])), 6)
    assert.equal(await registry.addKeys(new Map([[0, ['', 'new']]])), 1)
    const found = await registry.keysIn([0, 1, 3])
    assert.deepEqual(new Set(found.get(0)), new Set([...odd, 'new']))
    assert.deepEqual([found.get(1) ?? [], found.get(3)], [[], ['z']])
    assert.equal(await registry.removeKeys(new Map([[3, ['z', 'unknown']]])), 1)
    assert.deepEqual((await registry.keysIn([3])).get(3) ?? [], [])
  })

  scenario('the stamp of the keys changes exactly when they do', async (registry) => {
    const changed = []
    for (const verb of ['addKeys', 'addKeys', 'removeKeys', 'removeKeys'] as const) {
      const { keysStamp } = await registry.head()
      await registry[verb](new Map([[0, ['k']]]))
      changed.push((await registry.head()).keysStamp !== keysStamp)
    }
    assert.deepEqual(changed, [true, false, true, false])
  })

  scenario(
    'checkpoints, if offered, need ownership and are removed with their key',
    async (registry) => {
      assert.equal(typeof registry.checkpoint, typeof registry.saveCheckpoint)
      if (!registry.checkpoint || !registry.saveCheckpoint) return
      await lead(registry)
      await registry.commit(joining(a, 0))
      await registry.addKeys(new Map([[1, ['k']]]))
      for (const session of ['s1', 's2']) await registry.openSession(session, 'a')
      const right = granted(await registry.claim('s1', 1, [1]))[0]!
      const late = { key: 'k', text: '2' }
      assert.equal(await registry.saveCheckpoint('s1', right, { key: 'k', text: '1' }), 'done')
      assert.equal(await registry.saveCheckpoint('s1', { slot: 1, epoch: 0 }, late), 'moved')
      assert.equal(await registry.saveCheckpoint('s2', right, late), 'moved')
      assert.equal(await registry.saveCheckpoint('s3', right, late), 'unknown')
      assert.equal(await registry.checkpoint('k'), '1')
      await registry.removeKeys(new Map([[1, ['k']]]))
      assert.equal(await registry.saveCheckpoint('s1', right, late), 'moved')
      assert.equal(await registry.checkpoint('k'), undefined)
    },
  )
}

function rightTests(scenario: Scenario): void {
  scenario('a slot is granted to one session, with growing epochs', async (registry) => {
    await lead(registry)
    await registry.commit(joining(a, 0))
    await registry.openSession('s1', 'a')
    await registry.openSession('s2', b.id)
    const first = await registry.claim('s1', 1, [1, 2])
    assert.deepEqual(slotsOf(first), [1, 2])
    assert.deepEqual(slotsOf(await registry.claim('s2', 1, [1, 2])), [])
    assert.deepEqual(await registry.rights(), new Map([1, 2].map((slot) => [slot, 's1'])))
    await registry.release('s2', 1, [1])
    assert.equal(await registry.release('s1', 0, [1]), false)
    assert.equal(await registry.release('s1', 1, [1]), true)
    const second = await registry.claim('s2', 1, [1, 2])
    assert.deepEqual(slotsOf(second), [1])
    // Epochs don't run ahead of the clock, however many slots are claimed.
    assert.equal(granted(first)[0]!.epoch, granted(first)[1]!.epoch)
    assert.ok(granted(second)[0]!.epoch > granted(first)[0]!.epoch)
    assert.equal((await registry.sessions()).length, 2)
    await registry.closeSession('s1')
    assert.deepEqual(slotsOf(await registry.claim('s2', 1, [2])), [2])
    assert.equal(await registry.claim('s1', 1, [2]), 'unknown')
  })

  scenario('nobody claims by a table that has changed', async (registry) => {
    await lead(registry)
    await registry.commit(joining(a, 0))
    await registry.commit(joining(b, 1, 'a'))
    await registry.openSession('s1', 'a')
    assert.equal(await registry.claim('s1', 1, [1]), 'stale')
    // A change of health leaves the table as it is, so version 2 stays good.
    const members = [{ ...a, status: 'suspect' as const }]
    await registry.commit({ base: 2, members, left: [], moves: [], owners: allOf(b.id) })
    assert.deepEqual(slotsOf(await registry.claim('s1', 2, [1])), [1])
  })
}

function processTests(scenario: Scenario): void {
  scenario('notices reach whoever subscribed', async (registry, other) => {
    const heard: Notice[] = []
    const stop = other.subscribe((notice) => heard.push(notice))
    if (other !== registry) await other.open(SLOTS)
    const deliver = (notice: Notice) =>
      Promise.all([new Promise((resolve) => other.subscribe(resolve)), registry.publish(notice)])
    await deliver({ type: 'ask', id: 'a', incarnation: 2 })
    stop()
    await deliver({ type: 'changed' })
    assert.deepEqual(heard, [{ type: 'ask', id: 'a', incarnation: 2 }])
  })

  scenario('processes must agree on the number of slots', async (_, other) => {
    await assert.rejects(other.open(SLOTS + 1), { code: 'SKERRY_CLUSTER_MISMATCH' })
  })
}

/** Leads, and ends the recovery that a shared registry begins with. */
async function lead(registry: Registry): Promise<number> {
  const { leadership, run } = await registry.head()
  const term = (await registry.campaign('m1', leadership))!
  await registry.endRecovery(term, run)
  return term
}

function joining(member: Member, base: number, from = ''): Proposal {
  const moves = [{ from, to: member.id, slots: everySlot }]
  return { base, members: [member], left: [], moves, owners: allOf(member.id) }
}

function allOf(id: string): string[] {
  return new Array<string>(SLOTS).fill(id)
}

function granted(answer: ClaimAnswer): readonly Right[] {
  if (typeof answer === 'string') assert.fail(`the claim was answered with '${answer}'`)
  return answer.granted
}

function slotsOf(answer: ClaimAnswer): number[] {
  return granted(answer).map(({ slot }) => slot)
}
