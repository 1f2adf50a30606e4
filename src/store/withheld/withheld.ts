import { entryTuple, pack, readEntry, readText, readTuple, unpack } from '../../core/codec.ts'
import { allOf, type Engine, type EngineOp, type EngineRange } from '../engine.ts'
import { KIND, prefixRange, withheldKey } from '../layout.ts'
import type { Withheld } from '../store.ts'

/**
 * Stores peers' versions that may resurrect an entry whose tombstone was garbage-collected. They stay hidden, at most
 * one per path, until an operator accepts or drops them.
 */
export class WithheldVersions {
  readonly #engine: Engine
  #count: number

  static async load(engine: Engine): Promise<WithheldVersions> {
    let count = 0
    for await (const chunk of engine.scan(prefixRange(KIND.withheld))) count += chunk.length
    return new WithheldVersions(engine, count)
  }

  constructor(engine: Engine, count: number) {
    this.#engine = engine
    this.#count = count
  }

  get count(): number {
    return this.#count
  }

  at(path: string): Withheld | undefined {
    if (this.#count === 0) return undefined
    const bytes = this.#engine.get(withheldKey(path))
    return bytes === undefined ? undefined : unpackWithheld(bytes)
  }

  async list(limit: number, after?: string): Promise<Withheld[]> {
    const items = await allOf(this.#engine.scan({ ...withheldAfter(after), limit }))
    return items.map(([, value]) => unpackWithheld(value))
  }

  changed(by: number): void {
    this.#count += by
  }
}

export function withheldAfter(path: string | undefined): EngineRange {
  const all = prefixRange(KIND.withheld)
  return path === undefined ? all : { ...all, from: `${withheldKey(path)}\0` }
}

export function withheldOp({ entry, peer }: Withheld): EngineOp {
  return { key: withheldKey(entry.path), value: pack([entryTuple(entry), peer]) }
}

export function unpackWithheld(bytes: Uint8Array): Withheld {
  const [entry, peer] = readTuple(unpack(bytes), 'withheld version')
  return { entry: readEntry(entry), peer: readText(peer, 'peer') }
}
