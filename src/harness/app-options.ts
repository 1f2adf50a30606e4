import type { ConfigWith } from '../assembly/model.ts'
import { nodeOptions } from '../assembly/options.ts'
import type { Option, Table } from '../server/options/option.ts'

/** The groups of options that say how an app behaves. The others name disks, ports, keys and other machines. */
const KEPT_GROUPS = ['Data', 'Limits']

/** The options of other groups that do so too. */
const KEPT = ['id', 'logger', 'roles', 'onDeviceConflict']

function isKept(name: string, { group = '' }: Option): boolean {
  return KEPT.includes(name) || (KEPT_GROUPS.includes(group) && name !== 'webhooks')
}

/** Leaves out the options by which a test could reach a real deployment. Unknown ones stay, for the node to refuse. */
export function omitDeployment<D>(options: ConfigWith<D>): ConfigWith<D> {
  const omitted = Object.entries<Option>(nodeOptions as unknown as Table)
    .filter(([name, option]) => !isKept(name, option))
    .flatMap(([name, { flag }]) => [name, flag])
  return Object.fromEntries(Object.entries(options).filter(([name]) => !omitted.includes(name)))
}
