import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import type { RegistryContents } from '../../cluster/registry-copy.ts'
import { digestContents, EmbeddedRegistry, readTable } from '../../cluster/registry/embedded.ts'
import { holdsDatabase, openRegistryStore } from '../../cluster/server/directory.ts'
import { KeyMarkers } from '../../cluster/work/key-markers.ts'
import { wallMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { machineEnv } from '../../server/machine/env.ts'
import { LOCK } from '../../store/sqlite/files.ts'
import { lockDirectory } from '../../store/sqlite/lock.ts'
import type { Store } from '../../store/store.ts'

/**
 * Passes the registry in a stopped node's data directory to `use`. The node can't start until that has ended.
 * @throws SKERRY_REGISTRY_NOT_COPIED, SKERRY_DATA_DIR_IN_USE
 */
export async function withStoppedRegistry<T>(
  data: string,
  use: (contents: RegistryContents) => Promise<T>,
): Promise<T> {
  const directory = join(data, 'cluster')
  if (!(await holdsDatabase(directory))) throw noRegistryError(data)
  const unlocks: (() => void)[] = []
  try {
    for (const locked of [data, directory]) unlocks.push(await lockDirectory(locked))
    const contents = await readDirectory(directory)
    if (contents === undefined) throw noRegistryError(data)
    return await use(contents)
  } finally {
    for (const unlock of unlocks) unlock()
  }
}

/** Reads a temporary copy, since opening a store writes to it. */
async function readDirectory(directory: string): Promise<RegistryContents | undefined> {
  const copy = await mkdtemp(join(tmpdir(), 'skerry-registry-'))
  try {
    // Reading the lock file would release the lock on it.
    await cp(directory, copy, {
      recursive: true,
      dereference: true,
      filter: (path) => basename(path) !== LOCK,
    })
    const store = await openRegistryStore(copy, machineEnv)
    try {
      return await readStore(store)
    } finally {
      await store.close()
    }
  } finally {
    await rm(copy, { recursive: true, force: true })
  }
}

async function readStore(store: Store): Promise<RegistryContents | undefined> {
  const table = await readTable(store)
  if (table === undefined) return undefined
  const { slots } = table
  const registry = new EmbeddedRegistry(machineEnv, { openStore: async () => store, shared: true })
  await registry.open(slots)
  const keys = await registry.keysIn(Array.from({ length: slots }, (_, slot) => slot))
  const checkpoints = new Map<string, string>()
  for (const key of [...keys.values()].flat()) {
    const text = await registry.checkpoint(key)
    if (text !== undefined) checkpoints.set(key, text)
  }
  const snapshot = await registry.read()
  const head = await registry.head()
  const isDamaged = snapshot.faults.length > 0 || (head.recovering && !head.isWhole)
  return {
    snapshot,
    keys,
    markers: (await registry.keysIn([slots])).get(slots) ?? [],
    checkpoints,
    // The clock counts too, since the directory may be outdated and the target's clock behind.
    epoch: Math.max(table.epoch, wallMs(machineEnv)),
    isWhole: !isDamaged && !(await new KeyMarkers(registry, slots).areKeysLost(head.life!)),
    digest: `${snapshot.version} ${await digestContents(store, machineEnv, slots)}`,
  }
}

function noRegistryError(data: string): Error {
  const why = `'${data}' has no registry; give the data directory of the node that hosts it`
  return skerryError('REGISTRY_NOT_COPIED', why)
}
