import { Outbox, type OutboxHost } from '../../../src/client/offline/outbox/outbox.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { type Engine, MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { system } from '../../../src/client/system.ts'

export function storeOn(engine: Engine = new MemoryEngine()): OutboxStore {
  return new OutboxStore(new Storage(system, (begin) => begin(engine)))
}

export async function openOutbox(store: OutboxStore, host: OutboxHost): Promise<Outbox> {
  const outbox = new Outbox(store, host)
  await outbox.load()
  return outbox
}
