import { SkerryError } from '../../core/errors.ts'
import { matches } from '../../core/path.ts'
import { parseCursor } from '../../state/feed/cursor.ts'
import type { State } from '../../state/state.ts'
import { FAULTS } from '../faults.ts'
import { TOPOLOGIES } from '../layout.ts'
import type { Node } from '../node.ts'
import { randomPlan } from '../plans.ts'
import type { Random } from '../random.ts'
import { records } from '../records.ts'
import type { Scene } from '../scene.ts'
import type { World } from '../world.ts'

const PATTERNS = ['**', 'users/*', 'users/*/posts/*', 'log/*', 'settings']

/** The time in which every follower must have caught up, once the nodes are quiet. */
const CATCH_UP_MS = 60_000

/** Scenario: programs keep copies by the feed. They pause for longer than deletes wait for them, or for less. */
export const following: Scene = {
  name: 'following',
  summary:
    'a follower of the feed that has caught up has what its node has, or was told of the gap',
  plan: (random) => {
    const feedKeepMs = random.pick([0, 1000])
    return {
      ...randomPlan(random, random.pick(TOPOLOGIES)),
      collectIntervalMs: 200,
      sync: (options) => ({ ...options, feedKeepMs }),
    }
  },
  faults: [...FAULTS, 'tail'],
  begin: ({ world, nodes }) => {
    const followers = nodes.flatMap((node) => [0, 1].map(() => new Follower(world, node)))
    return {
      calm: async () => followers.forEach((follower) => follower.start()),
      async check() {
        for (const follower of followers) follower.finish()
        if (!(await world.runUntil(() => followers.every(({ isDone }) => isDone), CATCH_UP_MS)))
          world.fail('feed', 'a follower does not catch up')
        await world.run(0)
      },
    }
  },
}

/** A consumer of one node's feed. It keeps a copy of some paths, and starts over when the node requires that. */
class Follower {
  isDone = false
  readonly #world: World
  readonly #node: Node
  readonly #random: Random
  readonly #pattern: string
  readonly #copy = new Map<string, string>()
  #cursor: string | undefined
  /** The data API to which a request is under way. A node that has crashed never answers it. */
  #asked: State | undefined
  #isFinishing = false

  constructor(world: World, node: Node) {
    this.#world = world
    this.#node = node
    this.#random = world.random.fork()
    this.#pattern = this.#random.pick(PATTERNS)
  }

  start(): void {
    const isAway = !this.#isFinishing && this.#random.chance(0.03)
    this.#world.at(this.#random.within([0, isAway ? 4000 : 50]), '', () => {
      if (this.isDone) return
      const { serving, state } = this.#node
      if (serving && state && state !== this.#asked) void this.#ask(state)
      this.start()
    })
  }

  /** Makes the follower stop once it has caught up. */
  finish(): void {
    this.#isFinishing = true
  }

  async #ask(state: State): Promise<void> {
    const [random, isLast] = [this.#random, this.#isFinishing]
    const limit = isLast ? undefined : random.pick([1, 5, undefined])
    this.#asked = state
    try {
      const request = { after: this.#cursor, limit, waitMs: random.pick([0, 1500]) }
      const { changes, cursor, more } = await state.feed.page(this.#pattern, request)
      if (state !== this.#node.state) return
      for (const { entry } of changes) {
        if (entry.data === null) this.#copy.delete(entry.path)
        else this.#copy.set(entry.path, entry.data)
      }
      this.#cursor = cursor
      if (more) return
      this.#compare(parseCursor(this.#pattern, cursor).seq)
      this.isDone = isLast
    } catch (error) {
      if (state !== this.#node.state) return
      if (!(error instanceof SkerryError)) return this.#world.fail('feed', String(error))
      // Other errors come from the faults of the disk. If they last, the follower does not catch up.
      if (error.code !== 'SKERRY_CURSOR_GONE') return
      this.#world.note(`a follower of ${this.#node.name} starts over: ${error.message}`)
      this.#copy.clear()
      this.#cursor = undefined
    } finally {
      if (this.#asked === state) this.#asked = undefined
    }
  }

  /** Compares the copy with the node's disk, except for paths that have changed after `seq`. */
  #compare(seq: number): void {
    const stored = records(this.#node.disk.copy())
    const current = new Map(stored.map((record) => [record.entry.path, record]))
    for (const path of new Set([...current.keys(), ...this.#copy.keys()])) {
      const record = current.get(path)
      if (!matches(this.#pattern, path) || (record?.seq ?? 0) > seq) continue
      const [has, copied] = [record?.entry.data ?? undefined, this.#copy.get(path)]
      if (has === copied) continue
      this.#world.fail('feed', `${this.#node.name} has ${has} at ${path}, its follower ${copied}`)
    }
  }
}
