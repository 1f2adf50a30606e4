import { expect } from 'vitest'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'

export const directions = new Map([['prices/*', 'pull'] as const])
export const PRICES = ['prices/lamp', 'prices/stool', 'prices/table']

/** An office with three prices, and a shop that pulls them. Either can be started anew from another disk. */
export class Chain {
  readonly loop = new Loop()
  office!: LoopNode
  shop!: LoopNode
  #starts = 0
  #passedMs = 0

  static async open(): Promise<Chain> {
    const chain = new Chain()
    await chain.startOffice(new MemoryEngine())
    for (const path of PRICES) await put(chain.office, path, 1)
    await chain.startShop(new MemoryEngine())
    expect(await chain.prices()).toEqual(PRICES)
    return chain
  }

  async startOffice(engine: MemoryEngine, keys?: string[]): Promise<void> {
    await this.office?.sync.stop()
    const options = {
      engine,
      virtualEnv: this.#newEnv(),
      collectIntervalMs: 1000,
      ...(keys && { keys }),
    }
    this.office = await loopNode(this.loop, 'office', options)
    await this.pass()
  }

  async startShop(engine: MemoryEngine, keys = ['prices/*']): Promise<void> {
    await this.shop?.sync.stop()
    const options = {
      engine,
      virtualEnv: this.#newEnv(),
      leader: 'office',
      keys,
      directions,
      keepTombstones: 100,
    }
    this.shop = await loopNode(this.loop, 'shop', options)
    await this.pass()
  }

  /** Lets links begin and tombstones go. It is too short for a periodic repair. */
  async pass(): Promise<void> {
    for (let seconds = 0; seconds < 24; seconds += 2) {
      for (const node of [this.office, this.shop]) node?.env.advance(2000)
      this.#passedMs += 2000
      await this.loop.settled()
    }
  }

  /** Makes the environment of a start, with the present time and other random ids than before. */
  #newEnv(): VirtualEnv {
    const env = new VirtualEnv(++this.#starts)
    env.advance(this.#passedMs)
    return env
  }

  async remove(...paths: string[]): Promise<void> {
    await this.office.store.write(paths.map((path) => ({ path, decide: () => null })))
    await this.pass()
    for (const path of paths) expect(await this.office.store.newest(path)).toBeUndefined()
  }

  async prices(): Promise<string[]> {
    return (await this.shop.store.list('prices/*')).entries.map(({ path }) => path).sort()
  }

  /** The data of the prices at a node, by article. */
  async shown({ store }: LoopNode): Promise<Record<string, string | null>> {
    const { entries } = await store.list('prices/*')
    return Object.fromEntries(entries.map(({ path, data }) => [path.slice('prices/'.length), data]))
  }

  get surplus(): number | undefined {
    return this.shop.sync.status().links[0]!.surplus?.count
  }
}

/** Does to a copy of a disk what `skerry restore` does. */
export async function restored(engine: MemoryEngine): Promise<MemoryEngine> {
  await (await LocalStore.open(engine, new VirtualEnv(99))).renewEpoch()
  return engine.copy()
}
