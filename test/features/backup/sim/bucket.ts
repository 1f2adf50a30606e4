import type { Bucket } from '../../../../src/features/backup/continuous/bucket.ts'
import type { Process } from '../../../../src/sim/process.ts'
import type { World } from '../../../../src/sim/world.ts'

/** A bucket that answers at once. */
export class MemoryBucket implements Bucket {
  readonly objects: Map<string, Uint8Array>
  readonly notes = new Map<string, string | undefined>()

  constructor(objects: Iterable<[string, Uint8Array]> = []) {
    this.objects = new Map(objects)
  }

  async put(name: string, bytes: Uint8Array, note?: string): Promise<void> {
    this.objects.set(name, bytes)
    this.notes.set(name, note)
  }

  async getNote(name: string): Promise<string | undefined> {
    return this.notes.get(name)
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    return this.objects.get(name)
  }

  async list(folder: string, after = ''): Promise<string[]> {
    const names = new Set<string>()
    for (const name of this.objects.keys()) {
      if (!name.startsWith(folder) || name <= after) continue
      const slash = name.indexOf('/', folder.length)
      names.add(slash < 0 ? name : name.slice(0, slash + 1))
    }
    return [...names].sort()
  }

  async delete(name: string): Promise<void> {
    this.objects.delete(name)
  }
}

/** A bucket behind a network. A request takes effect even if its sender is killed, or its answer is lost. */
export class RemoteBucket extends MemoryBucket {
  isDown = false
  refusesDeletes = false
  lossRate = 0
  /** The share of requests that are refused, without effect. */
  busyRate = 0
  /** An upload is refused if the objects would then take more bytes. */
  quota = Infinity
  /** Says whether a write is acknowledged but not stored. */
  drops: (name: string) => boolean = () => false
  readonly #world: World

  constructor(world: World) {
    super()
    this.#world = world
  }

  get size(): number {
    return this.objects.values().reduce((sum, { length }) => sum + length, 0)
  }

  connect(process: Process): Bucket {
    const world = this.#world
    const call = <T>(what: string, work: () => Promise<T>, bytes?: number) =>
      new Promise<T>((resolve, reject) => {
        if (!process.alive) return
        world.at(world.random.within([2, 200]), '', async () => {
          const answer = (settle: () => void) =>
            process.at(world.random.within([2, 200]), '', settle)
          const isRefused = this.isDown || (this.refusesDeletes && what.startsWith('delete'))
          if (isRefused || world.random.chance(this.busyRate))
            return void answer(() => reject(new Error('503')))
          if (bytes !== undefined && this.quota < Infinity && this.size + bytes > this.quota)
            return void answer(() => reject(new Error('the bucket is full')))
          const result = await work()
          if (!what.startsWith('list')) world.note(`${process.name} ${what}`)
          const isLost = world.random.chance(this.lossRate)
          answer(() => (isLost ? reject(new Error('reset')) : resolve(result)))
        })
      })
    return {
      put: (name, bytes, note) =>
        call(
          `put ${name}`,
          async () => (this.drops(name) ? undefined : this.put(name, bytes, note)),
          bytes.length,
        ),
      get: (name) => call(`get ${name}`, () => this.get(name)),
      getNote: (name) => call(`get ${name}`, () => this.getNote(name)),
      list: (folder, after) => call('list', () => this.list(folder, after)),
      delete: (name) => call(`delete ${name}`, () => this.delete(name)),
    }
  }
}
