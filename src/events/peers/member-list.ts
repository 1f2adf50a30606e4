import { isObject } from '../../core/value.ts'

/** The members of a cluster as one node knows them, and the state of the registry that listed them. */
export interface MemberList {
  readonly ids: readonly string[]
  /** Versions are comparable only within one life of the registry. Empty if no registry lists all these members. */
  readonly life: string
  readonly version: number
}

export function isMemberList(value: unknown): value is MemberList {
  if (!isObject(value)) return false
  const { ids, life, version } = value
  const hasIds = Array.isArray(ids) && ids.every((id) => typeof id === 'string')
  return hasIds && typeof life === 'string' && typeof version === 'number'
}

/** True if `list` is known to be older than `other`, so that its further members have left since. */
export function isOlder(list: MemberList, other: MemberList): boolean {
  return list.life !== '' && list.life === other.life && list.version < other.version
}
