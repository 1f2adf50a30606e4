import type { Entry } from '../../../src/core/entry.ts'
import type { RegistryStore } from '../../../src/cluster/registry/embedded.ts'
import type { DiskHealth } from '../../../src/store/disk-health.ts'
import type { Host } from './world.ts'

/** Simulates the disk of a keeper: writes are atomic, and survive a crash of the process. */
export class Disk {
  readonly #rows: Map<string, string>
  readonly #damaged = new Set<string>()

  constructor(rows: Iterable<[string, string]> = []) {
    this.#rows = new Map(rows)
  }

  get paths(): string[] {
    return [...this.#rows.keys()]
  }

  copy(): Disk {
    return new Disk(this.#rows)
  }

  /** Damages a row. As on a real disk, it is noticed only by a read, which skips it. */
  damage(path: string): void {
    this.#damaged.add(path)
  }

  open(host: Host, isFull: () => boolean): RegistryStore {
    const noticed = new Set<string>()
    const read = (path: string): Entry[] => {
      if (this.#damaged.has(path)) noticed.add(path)
      const data = this.#rows.get(path)
      return data === undefined || noticed.has(path) ? [] : [{ path, data } as Entry]
    }
    return {
      disk: { damage: { paths: (): readonly string[] => [...noticed] } } as DiskHealth,
      newest: async (path) => read(path)[0],
      list: async (glob) => {
        const paths = this.paths.filter((path) => path.startsWith(glob.slice(0, -1)))
        return { seq: 0, entries: paths.flatMap(read) }
      },
      write: async (writes) => {
        await new Promise<void>((resolve) => host.after(host.world.between(0.1, 4), resolve))
        if (isFull()) throw new Error('the disk of the registry is full')
        for (const write of writes) {
          const [path, data] = [write.path as string, (write.decide as () => string | null)()]
          if (data === null) this.#rows.delete(path)
          else this.#rows.set(path, data)
          for (const paths of [this.#damaged, noticed]) paths.delete(path)
        }
        return []
      },
      close: async () => {},
    }
  }
}
