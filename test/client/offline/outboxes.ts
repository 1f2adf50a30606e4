import { Outbox, type OutboxHost } from '../../../src/client/offline/outbox/outbox.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { type Engine, MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'

/** Makes the writes of a delivery those of a client of 0.5.0, which reports no step and no version that it has seen. */
export function withoutCausality(writes: string): string {
  return writes.replace(/,"(stepMs|seen|serial)":-?\d+|,"base":"(?:[^"\\]|\\.)*"/g, '')
}

export function storeOn(engine: Engine = new MemoryEngine()): OutboxStore {
  return new OutboxStore(new Storage(system, (begin) => begin(engine)))
}

export async function openOutbox(store: OutboxStore, host: OutboxHost): Promise<Outbox> {
  const outbox = new Outbox(store, host)
  await outbox.load()
  return outbox
}
