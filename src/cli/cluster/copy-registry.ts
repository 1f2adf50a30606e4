import { join } from 'node:path'
import { resolveClusterOptions } from '../../cluster/options.ts'
import { withoutPassword } from '../../cluster/redis/address.ts'
import { copyRegistry } from '../../cluster/registry-copy.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import { markMoved } from '../../cluster/server/directory.ts'
import { registryClient } from '../../cluster/server/registries.ts'
import { isDatabaseUrl } from '../../cluster/server/registry-list.ts'
import { skerryError } from '../../core/errors.ts'
import { counted } from '../../core/fleet/format.ts'
import { warnOfAddress } from '../../features/postgres/server/warnings.ts'
import { print, printData, writeErr } from '../output.ts'
import { withStoppedRegistry } from './stopped-registry.ts'

export interface CopyFlags {
  readonly data: string
  readonly name: string
  readonly prefix?: string
  readonly json?: true
}

/** Copies the registry of a stopped node to PostgreSQL or Redis. */
export async function copyToDatabase(url: string, flags: CopyFlags): Promise<void> {
  const { data, json, ...names } = flags
  if (!isDatabaseUrl(url)) {
    const why = 'give postgres://…, redis://… or rediss://…'
    throw skerryError('OPTION_INVALID', 'url', withoutPassword(url), why)
  }
  const options = resolveClusterOptions(names, 'copy')
  const warn = (message: string) => writeErr(`warning: ${message}\n`)
  warnOfAddress(url, 'registry', warn)
  const { snapshot, keys, checkpoints, isWhole } = await withStoppedRegistry(
    data,
    async (source) => {
      // The registries on both databases keep checkpoints.
      const target = registryClient(url, options, {}, warn) as Required<Registry>
      try {
        await target.open(source.snapshot.owners.length)
        await copyRegistry(source, target)
      } finally {
        await target.close()
      }
      await markMoved(join(data, 'cluster'), withoutPassword(url))
      return source
    },
  )
  for (const fault of snapshot.faults) warn(fault.message)
  if (!isWhole) {
    warn(
      'this registry is restored, damaged or outdated, so members, job keys or checkpoints may be missing: ' +
        'distribute all job keys again',
    )
  }
  const copied = {
    name: options.name,
    members: snapshot.members.length,
    keys: [...keys.values()].flat().length,
    checkpoints: checkpoints.size,
    isWhole,
  }
  if (json) return printData(JSON.stringify(copied))
  await print(
    `Copied the cluster '${copied.name}': ${counted(copied.members, 'member')}, ${counted(copied.keys, 'job key')} ` +
      `and ${counted(copied.checkpoints, 'checkpoint')}. Start all members with this registry.`,
  )
}
