import type { Entry } from '../../core/entry.ts'
import { joinEntries } from '../../core/merge/merge.ts'
import { sha256 } from '../env.ts'
import { say } from '../say.ts'
import type { SeasonMachine } from '../season-machine.ts'
import type { World } from '../world.ts'

/** The model of a fleet that loses disks: for each path, all acknowledged writes that a surviving disk has. */
export class OwedVersions {
  readonly #world: World
  readonly #machines: readonly SeasonMachine[]
  readonly #owed = new Map<string, Entry>()

  constructor(world: World, machines: readonly SeasonMachine[]) {
    this.#world = world
    this.#machines = machines
  }

  acknowledged(entry: Entry): void {
    this.#owed.set(entry.path, joined(this.#owed.get(entry.path), entry)!)
  }

  /** Runs a step that destroys a disk. Writes that were only on that disk no longer have to survive. */
  lose(destroy: () => void): void {
    this.checkKept()
    destroy()
    for (const path of this.#owed.keys()) {
      const surviving = this.#onAnyDisk(path)
      if (surviving === undefined) this.#owed.delete(path)
      else this.#owed.set(path, surviving)
    }
  }

  /** Checks that no node has destroyed the last copy of a write. */
  checkKept(): void {
    for (const [path, owed] of this.#owed) {
      const kept = this.#onAnyDisk(path)
      if (joined(kept, owed)!.data !== (kept?.data ?? null))
        this.#world.fail(
          'recovery',
          `no disk has ${say(owed)} any more; the newest is ${say(kept)}`,
        )
    }
  }

  /** Checks that each of a path's readers shows all writes that any disk has. */
  checkShown(readersOf: (path: string) => readonly SeasonMachine[]): void {
    this.checkKept()
    for (const path of this.#owed.keys()) {
      const kept = this.#onAnyDisk(path)
      for (const { name, disk } of readersOf(path)) {
        const shown = disk.shown(path)
        if ((shown?.data ?? null) !== (kept?.data ?? null))
          this.#world.fail(
            'recovery',
            `no finding is left, but ${name} shows ${say(shown)}, not ${say(kept)}`,
          )
      }
    }
  }

  #onAnyDisk(path: string): Entry | undefined {
    const versions = this.#machines.flatMap(({ disk }) => [
      disk.record(path)?.entry,
      disk.withheld(path),
    ])
    return versions.reduce(joined)
  }
}

function joined(a: Entry | undefined, b: Entry | undefined): Entry | undefined {
  return a && b ? joinEntries(a, b, sha256) : (a ?? b)
}
