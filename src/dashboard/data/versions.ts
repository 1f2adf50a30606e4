import { elementsOf, fieldsOf } from '../json.ts'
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
  readonly fieldChanges: ReadonlyMap<string, Written & { readonly isAddition: boolean }>
}

/** An addition to the counter `name`. */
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
    const page = fieldsOf(await session.text(target))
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
  const fields = fieldsOf(json)
  const changes = elementsOf(fields.get('members') ?? '[]')
  return {
    ...writtenIn(fields),
    version: JSON.parse(fields.get('version')!) as string,
    kind: JSON.parse(fields.get('kind')!) as string,
    isFirst: fields.get('updated') === '0',
    data: fields.get('deleted') === 'true' ? null : fields.get('data')!,
    fieldChanges: new Map(changes.map((change) => [change, changeIn(fieldsOf(change))])),
  }
}

function changeIn(fields: ReadonlyMap<string, string>) {
  return { ...writtenIn(fields), isAddition: fields.get('change') === '"added"' }
}

function additionIn(json: string): Addition {
  const fields = fieldsOf(json)
  return {
    ...writtenIn(fields),
    name: JSON.parse(fields.get('name')!) as string,
    amount: fields.get('amount')!,
  }
}

function writtenIn(fields: ReadonlyMap<string, string>): Written {
  const text = (name: string) => JSON.parse(fields.get(name) ?? '""') as string
  const timeMs = (name: string) => Number(BigInt(fields.get(name) ?? 0) / 1_000_000n)
  return {
    atMs: Math.max(timeMs('created'), timeMs('updated')),
    origin: text('origin'),
    by: text('by') || undefined,
    via: text('via') || undefined,
  }
}
