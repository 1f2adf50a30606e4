import { skerryError } from '../../core/errors.ts'
import type { StoreEngine } from '../store-engine.ts'

export type ClosableEngine = StoreEngine & { assertOpen(): void }

/** Wraps an engine so that reads throw SKERRY_STORE_CLOSED after `close`, including scans in progress. */
export function closable(engine: StoreEngine): ClosableEngine {
  let isClosed = false
  const open = (): StoreEngine => {
    if (isClosed) throw skerryError('STORE_CLOSED')
    return engine
  }
  async function* whileOpen<Chunk>(chunks: AsyncIterable<Chunk>): AsyncIterable<Chunk> {
    for await (const chunk of chunks) {
      open()
      yield chunk
    }
  }
  return {
    durable: engine.durable,
    assertOpen: open,
    get: (key) => open().get(key),
    held: (path) => open().held(path),
    scan: (range) => whileOpen(open().scan(range)),
    walk: (walk) => whileOpen(open().walk(walk)),
    write: (steps, shown) => engine.write(steps, shown),
    close: () => {
      isClosed = true
      return engine.close()
    },
  }
}
