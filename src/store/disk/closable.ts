import { skerryError } from '../../core/errors.ts'
import type { StoreEngine } from '../store-engine.ts'

export type ClosableEngine = StoreEngine &
  Required<Pick<StoreEngine, 'sizeOf' | 'lengthOf'>> & { assertOpen(): void }

/** Wraps an engine so that reads throw SKERRY_STORE_CLOSED after `close`. */
export function closable(engine: StoreEngine): ClosableEngine {
  let isClosed = false
  const open = (): StoreEngine => {
    if (isClosed) throw skerryError('STORE_CLOSED')
    return engine
  }
  return {
    durable: engine.durable,
    crc32: engine.crc32,
    maxLoadedCharacters: engine.maxLoadedCharacters,
    assertOpen: open,
    get: (key) => open().get(key),
    sizeOf: (key) => open().sizeOf?.(key) ?? engine.get(key)?.length ?? 0,
    lengthOf: (path, least) => engine.lengthOf?.(path, least) ?? 0,
    held: (path) => open().held(path),
    scan: (range) => open().scan(range),
    walk: (walk) => open().walk(walk),
    paths: engine.paths && ((pattern) => open().paths!(pattern)),
    collections: (glob, limit) => open().collections?.(glob, limit),
    indexingByHash: (hash) => open().indexingByHash?.(hash),
    write: (steps, shown, slice) => engine.write(steps, shown, slice),
    close: () => {
      isClosed = true
      return engine.close()
    },
  }
}
