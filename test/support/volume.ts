import { MemoryVolume } from '../../src/features/files/memory-volume.ts'
import type { StoreOpener } from '../../src/store/opener.ts'

/** Keeps the files of a node in memory, for a test that opens the node's store itself. */
export const openVolume: StoreOpener['openVolume'] = () => Promise.resolve(new MemoryVolume())
