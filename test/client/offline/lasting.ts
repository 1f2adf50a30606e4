import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'

/** A storage that a test keeps from one client to the next, so that writes may wait in it. */
export class LastingEngine extends MemoryEngine {
  override readonly lasts = true
}
