import { decodeFrame } from '../../../src/sim/frames.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { encodeFrame } from '../../../src/sync/protocol/frame.ts'
import type { Message } from '../../../src/sync/protocol/messages.ts'
import { markRestored } from '../../../src/sync/retention/recovery/restore.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { disk } from '../absence.ts'
import { Loop, type LoopNode, loopNode } from '../loop.ts'

export const SALES = 'sales/*'
export const AGE_MS = 20_000

type NodeOptions = NonNullable<Parameters<typeof loopNode>[2]>

export async function salesAt({ store }: LoopNode): Promise<string[]> {
  return (await store.list(SALES)).entries.map(({ path }) => path).sort()
}

/** An office, and a shop that pushes its sales and evicts the old ones, in simulated time. */
export class EvictionScene {
  readonly loop = new Loop()
  readonly #nodes = new Map<string, LoopNode>()
  #starts = 0
  #passedMs = 0

  static async open(office: NodeOptions = {}, shop: NodeOptions = {}): Promise<EvictionScene> {
    const scene = new EvictionScene()
    await scene.start('office', office)
    await scene.startShop(shop)
    return scene
  }

  get office(): LoopNode {
    return this.#nodes.get('office')!
  }

  get shop(): LoopNode {
    return this.#nodes.get('shop')!
  }

  get eviction() {
    return this.shop.sync.status().eviction![0]!
  }

  /** Starts or restarts a node. It keeps its data unless `engine` is given. */
  async start(id: string, options: NodeOptions = {}): Promise<LoopNode> {
    const before = this.#nodes.get(id)
    await before?.sync.stop()
    const defaults = { engine: disk(before?.engine.copy()), virtualEnv: this.#newEnv() }
    const node = await loopNode(this.loop, id, { keepTombstones: 100, ...defaults, ...options })
    this.#nodes.set(id, node)
    await this.pass(4000)
    // A server does this before it reports its status. It loads the stored findings.
    await node.sync.measureLag()
    return node
  }

  startShop(options: NodeOptions = {}): Promise<LoopNode> {
    return this.start('shop', {
      leader: 'office',
      keys: [SALES],
      directions: new Map([[SALES, 'push']]),
      evict: new Map([[SALES, AGE_MS]]),
      ...options,
    })
  }

  /** Backs the office up. The result restores it as `skerry restore` does. */
  backUp(): () => Promise<LoopNode> {
    const engine = this.office.engine.copy()
    const takenMs = Number(this.office.env.now() / 1_000_000n)
    return async () => {
      const store = await LocalStore.open(engine, this.#newEnv())
      await markRestored(store, takenMs)
      return this.start('office', { engine: disk(engine.copy()) })
    }
  }

  /** From now on, changes the messages of one kind on their way. Returns the growing list of the originals. */
  intercept<K extends Message['kind'], M = Extract<Message, { kind: K }>>(
    kind: K,
    change: (message: M) => Partial<M> | void = () => undefined,
  ): M[] {
    const seen: M[] = []
    this.loop.rewrite = (bytes) => {
      const { frame, message } = decodeFrame(bytes)
      if (message.kind !== kind) return bytes
      seen.push(message as M)
      return encodeFrame(frame, { ...message, ...change(message as M) })
    }
    return seen
  }

  /** By default, lets enough time pass for all present sales to be evicted. */
  async pass(ms = 2 * AGE_MS): Promise<void> {
    await this.loop.settled()
    for (let left = ms; left > 0; left -= 1000) {
      for (const { env } of this.#nodes.values()) env.advance(1000)
      this.#passedMs += 1000
      await this.loop.settled()
    }
  }

  #newEnv(): VirtualEnv {
    const env = new VirtualEnv(++this.#starts)
    env.advance(this.#passedMs)
    return env
  }
}
