import type { Entry } from '../../core/entry.ts'
import { Cluster, type ClusterPlan } from '../cluster.ts'
import { HOUR_MS } from '../plans.ts'
import type { Scenario } from '../scenario.ts'
import { stopAll } from '../settle.ts'
import type { World } from '../world.ts'
import { Shop } from './shop.ts'
import { KEPT, Till } from './till.ts'
import { DEVICE } from './users.ts'

const PATHS = ['articles/1', 'articles/2']
const FIELDS = ['name', 'note']
const ROUNDS = 60
const TIMEOUT_MS = 600_000

/** Each value is unique, and begins with the name of its writer. */
type Article = Record<string, string>

const articleIn = ({ data }: Entry) => JSON.parse(data!) as Article
const writerOf = (value: string) => value.split(' ')[0]!

/** Works out from the node's changes which edits were replaced unseen, and compares the reports with that. */
class ConflictChecker {
  /** For each value that a till has written, the values that it had received by then. */
  readonly seenBy = new Map<string, ReadonlySet<string>>()
  readonly reportedAtNode: string[] = []
  readonly #expected: { till: string; path: string; values: string }[] = []
  readonly #world: World

  constructor(world: World) {
    this.#world = world
  }

  changed(before: Entry, after: Entry): void {
    const [old, now] = [articleIn(before), articleIn(after)]
    const lost = FIELDS.filter(
      (name) =>
        writerOf(old[name]!) !== writerOf(now[name]!) &&
        this.seenBy.get(now[name]!)?.has(old[name]!) === false,
    )
    if (lost.length === 0) return
    const values = lost
      .map((name) => old[name])
      .sort()
      .join()
    this.#expected.push({ till: writerOf(now[lost[0]!]!), path: after.path, values })
  }

  /** @param mayLackValues true if an answer may have been lost */
  check({ name, tabs }: Till, mayLackValues: boolean): void {
    const expected = this.#expected.splice(0)
    const values = expected.map((each) => each.values)
    this.#compare('the node', this.reportedAtNode.splice(0), values)
    for (const { client } of tabs) {
      const { conflicts = [] } = client.sync.state
      const paths = conflicts.map(({ path }) => `${name} ${path}`)
      this.#compare(
        name,
        paths,
        expected.map(({ till, path }) => `${till} ${path}`),
      )
      const told = conflicts.flatMap(({ replaced }) =>
        replaced ? Object.values(replaced).sort().join() : [],
      )
      this.#compare(
        name,
        told,
        mayLackValues ? values.filter((each) => told.includes(each)) : values,
      )
    }
  }

  #compare(who: string, ...lists: [reported: string[], expected: string[]]): void {
    const [reported, expected] = lists.map((list) => list.toSorted().join('; '))
    if (reported !== expected)
      this.#world.fail('conflicts', `${who} reports [${reported}], not [${expected}]`)
  }
}

/** Simulates tills that edit the same articles offline in two tabs, and deliver through refusals, cuts and reloads. */
async function play(world: World, base: Partial<ClusterPlan>): Promise<void> {
  const { random } = world
  const checker = new ConflictChecker(world)
  const state: ClusterPlan['state'] = (options) => ({
    ...options,
    onDeviceConflict: ({ loser, members = [] }) =>
      checker.reportedAtNode.push(
        members
          .map((name) => articleIn(loser)[name])
          .sort()
          .join(),
      ),
  })
  const cluster = new Cluster(world, { topology: 'star', size: 2, state, ...base })
  const shop = new Shop(cluster.nodes[1]!)
  const { node } = shop
  const tills = ['ada', 'bob', 'eve'].map((name) => new Till(world, name, shop, false))
  const received = new Map<Till, ReadonlySet<string>>()
  let count = 0
  const edit = (writer: string, names = FIELDS): Article =>
    Object.fromEntries(names.map((name) => [name, `${writer} ${count++}`]))

  async function finish<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    void Promise.allSettled([work]).then(() => (isDone = true))
    if (!(await world.runUntil(() => isDone, TIMEOUT_MS))) world.fail('delivery', 'a call hangs')
    await world.run(0)
    return work
  }

  async function visit(till: Till): Promise<void> {
    const isInterrupted = random.chance(0.4)
    let isDelivering = false
    shop.onDelivery = () => (isDelivering = true)
    shop.forbidden = random.pick([undefined, undefined, PATHS[0]])
    for (const place of [0, 1]) till.open(place, DEVICE)
    await world.runUntil(() => isDelivering, 5000)
    await world.run(random.within([0, 60]))
    if (isInterrupted) for (const place of [0, 1]) till.open(place, DEVICE)
    shop.forbidden = undefined
    // The refused writes are retried meanwhile.
    await world.run(20_000)
    for (const { client } of till.tabs) await finish(client.sync.caughtUp())
    checker.check(till, isInterrupted)
    await finish(till.tabs[0]!.client.sync.dismiss(KEPT, 'conflicts'))
    const entries = await finish(node.state!.list(KEPT))
    received.set(till, new Set(entries.flatMap((entry) => Object.values(articleIn(entry)))))
    for (const { network } of till.tabs) network.cut(Infinity)
  }

  cluster.start()
  await world.runUntil(() => node.serving, TIMEOUT_MS)
  for (const path of PATHS) await finish(node.state!.set(path, JSON.stringify(edit('office'))))
  node.store.watch(({ changes }) => {
    for (const { before, after } of changes) if (before && after) checker.changed(before, after)
  })
  for (const till of tills) {
    till.databases.quotaCharacters = Infinity
    await visit(till)
  }
  for (let round = 0; round < ROUNDS; round++) {
    await world.run(1000)
    const [till, path, dice] = [random.pick(tills), random.pick(PATHS), random.next()]
    const one = [random.pick(FIELDS)]
    if (dice < 0.2) await visit(till)
    else if (dice < 0.3) await finish(node.state!.patch(path, JSON.stringify(edit('office', one))))
    else if (dice < 0.35) till.browser.clock.step(random.pick([-1, 1]) * HOUR_MS)
    else {
      const op = random.pick(['set', 'patch', 'patch'] as const)
      const data = edit(till.name, op === 'set' ? FIELDS : one)
      for (const value of Object.values(data)) checker.seenBy.set(value, received.get(till)!)
      await finish(random.pick(till.tabs).client.batch([{ op, path, data }]))
    }
  }
  for (const till of tills) await visit(till)
  for (const { tabs } of tills) for (const tab of tabs) tab.kill()
  await stopAll(cluster)
}

/** Creates the scenario of conflicts between devices. A test can inject a defect through `base`. */
export function conflictsScenario(base: Partial<ClusterPlan> = {}): Scenario {
  return {
    name: 'conflicts',
    summary:
      'tills edit the same entries offline: each edit that is replaced unseen is reported, and no other',
    run: (world) => play(world, base),
  }
}
