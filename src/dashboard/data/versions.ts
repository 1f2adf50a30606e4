import { elementsOf, membersOf } from '../json.ts'
import { encodePath, type Session } from '../session.ts'
import type { Written } from './changes.tsx'

const PAGE_VERSIONS = 20

/** A current or earlier version of a path. */
export interface Version extends Written {
  readonly version: string
  /** The version's fate: `current`, `superseded` by a later write, or `overruled` by a concurrent one. */
  readonly kind: string
  /** True if this write created the entry. */
  readonly isFirst: boolean
  /** The JSON text; null for a delete. */
  readonly data: string | null
  /**
   * The author and time of each JSON field's last change. The keys serve only to recognise the same change in other
   * versions.
   */
  readonly memberChanges: ReadonlyMap<string, Written & { readonly isAddition: boolean }>
}

/** An addition to the count `name`. */
export interface Addition extends Written {
  readonly name: string
  readonly amount: string
}

export interface Versions {
  /** The latest additions, newest first. */
  readonly additions: readonly Addition[]
  /** The current version first, then the others, newest first. */
  readonly versions: readonly Version[]
  readonly hasOlder: boolean
}

/**
 * Reads the first pages of a path's history.
 * @throws RequestError
 */
export async function versionsOf(session: Session, path: string, pages: number): Promise<Versions> {
  const versions: Version[] = []
  const additions: Addition[] = []
  let next: string | undefined
  do {
    const from = next === undefined ? '' : `&before=${next}`
    const target = `_skerry/history/${encodePath(path)}?limit=${PAGE_VERSIONS}${from}`
    const page = membersOf(await session.text(target))
    versions.push(...elementsOf(page.get('versions') ?? '[]').map(versionIn))
    additions.push(...elementsOf(page.get('additions') ?? '[]').map(additionIn))
    next = page.get('next')
  } while (next !== undefined && --pages > 0)
  versions.sort(
    (a, b) => Number(b.kind === 'current') - Number(a.kind === 'current') || b.atMs - a.atMs,
  )
  return { versions, additions, hasOlder: next !== undefined }
}

function versionIn(json: string): Version {
  const members = membersOf(json)
  const changes = elementsOf(members.get('members') ?? '[]')
  return {
    ...writtenIn(members),
    version: JSON.parse(members.get('version')!) as string,
    kind: JSON.parse(members.get('kind')!) as string,
    isFirst: members.get('updated') === '0',
    data: members.get('deleted') === 'true' ? null : members.get('data')!,
    memberChanges: new Map(changes.map((change) => [change, changeIn(membersOf(change))])),
  }
}

function changeIn(members: ReadonlyMap<string, string>) {
  return { ...writtenIn(members), isAddition: members.get('change') === '"added"' }
}

function additionIn(json: string): Addition {
  const members = membersOf(json)
  return {
    ...writtenIn(members),
    name: JSON.parse(members.get('name')!) as string,
    amount: members.get('amount')!,
  }
}

function writtenIn(members: ReadonlyMap<string, string>): Written {
  const text = (name: string) => JSON.parse(members.get(name) ?? '""') as string
  const timeMs = (name: string) => Number(BigInt(members.get(name) ?? 0) / 1_000_000n)
  return {
    atMs: Math.max(timeMs('created'), timeMs('updated')),
    origin: text('origin'),
    by: text('by') || undefined,
    via: text('via') || undefined,
  }
}
