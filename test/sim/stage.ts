import type { Entry } from '../../src/core/entry.ts'
import type { StoredVersion } from '../../src/store/stored-version.ts'
import { Disk } from '../../src/sim/disk.ts'
import { wallNs } from '../../src/sim/env.ts'
import { History } from '../../src/sim/history.ts'
import { FAST_DISK } from '../../src/sim/cluster.ts'
import { Process } from '../../src/sim/process.ts'
import { Random } from '../../src/sim/random.ts'
import { Trace } from '../../src/sim/trace.ts'
import type { Witness } from '../../src/sim/witness.ts'
import { World } from '../../src/sim/world.ts'

export const PATH = 'users/1'

const TTL_MS = 3_600_000

/** Older than tombstones are kept. */
export const OLD = wallNs(-2 * TTL_MS)

/** A version by `origin`, so many nanoseconds after the start, or at a timestamp; null data is a delete. */
export function version(
  at: number | bigint,
  origin: string,
  data: string | null = `"${at}"`,
): Entry {
  const timestamp = typeof at === 'bigint' ? at : wallNs(0) + BigInt(at)
  const times =
    data === null ? { created: 0n, updated: timestamp } : { created: timestamp, updated: 0n }
  return { path: PATH, origin, data, ...times }
}

/** Nodes that are nothing but disks, and what the history makes of what happens to them. */
export class Stage {
  readonly world = new World(new Random(1), new Trace())
  readonly history = new History(this.world, { tombstoneTtlMs: TTL_MS })
  readonly #witnesses = new Map<string, Witness>()
  #seq = 0

  constructor(...names: string[]) {
    for (const name of names) {
      const disk = new Disk(FAST_DISK, new Random(2))
      const witness = { name, id: name, disk, knowsAcknowledged: () => true }
      this.#witnesses.set(name, witness)
      this.history.join(witness)
    }
  }

  witness(name: string): Witness {
    return this.#witnesses.get(name)!
  }

  /** The node has the version now, from another one or by a write of its own. */
  async has(name: string, entry: Entry, from = ''): Promise<void> {
    if (from === '' && entry.data === null) this.history.deleting(this.witness(name), PATH)
    await this.#commit(name, entry, from)
  }

  /** The node makes it without a client. */
  async makes(name: string, entry: Entry): Promise<void> {
    await this.#commit(name, entry, '')
  }

  /** The node writes it, and tells its client so. */
  async writes(name: string, entry: Entry): Promise<void> {
    await this.has(name, entry)
    this.history.acknowledgedWrite(this.witness(name), entry, this.world.nowMs)
  }

  /** It is on the node's disk, and nobody is told yet. */
  async keeps(name: string, entry: Entry): Promise<void> {
    await this.#put(this.witness(name), { entry, seq: ++this.#seq, from: '' })
  }

  /** It is on the node's disk no more, and nobody is told. */
  async drops(name: string): Promise<void> {
    await this.#put(this.witness(name), undefined)
  }

  /** The node collects the tombstone of which others may know. */
  async collects(name: string, remembered = ['**']): Promise<void> {
    await this.drops(name)
    this.history.collected(this.witness(name), remembered)
  }

  /** The node's disk is lost; a copy, if there is one, takes its place. */
  loses(name: string, copy?: ReturnType<Disk['copy']>): void {
    const witness = this.witness(name)
    if (copy === undefined) witness.disk.wipe()
    else witness.disk.restore(copy)
    this.history.lost(witness)
  }

  /** The rule that is broken at the end, if any. */
  async verdict(): Promise<string | undefined> {
    this.history.checkNothingLost()
    try {
      await this.world.run(0)
      return undefined
    } catch (error) {
      return (error as Error).message.split(':')[0]
    }
  }

  async #commit(name: string, entry: Entry, from: string): Promise<void> {
    const witness = this.witness(name)
    const before = witness.disk.record(PATH)?.entry
    const seq = ++this.#seq
    await this.#put(witness, { entry, seq, from })
    const shown = (of: Entry | undefined): Entry | undefined => (of?.data === null ? undefined : of)
    const change = { seq, entry, before: shown(before), after: shown(entry), from }
    this.history.committed(witness, { changes: [change], seq })
  }

  async #put({ name, disk }: Witness, stored: StoredVersion | undefined): Promise<void> {
    const step = { path: PATH, old: disk.record(PATH), ...(stored && { held: stored }) }
    void disk.open(new Process(this.world, name)).write([step])
    await this.world.run(FAST_DISK.writeMs[1])
  }
}
