import { runThrough } from '../../../core/backlog.ts'
import { type Entry, sizeOf } from '../../../core/entry.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { isEqual } from '../../../core/isolated.ts'
import { assertDeletable, assertKey, assertWritable } from '../../../core/path.ts'
import { isRecord } from '../../../core/value.ts'
import type { FeatureNode } from '../../../server/feature.ts'
import type { StateParts } from '../../../state/parts.ts'
import type { Write, Writer } from '../../../store/store.ts'

const SUB = '{sub}'

/** The size after which further entries go into the next commit. */
const MAX_COMMIT_CHARACTERS = 8 * 1024 * 1024

/** Counts for each entry on top of its size, so that the number of writes in a commit is limited too. */
const ENTRY_CHARACTERS = 1024

/** The part that is needed of what Better Auth passes to `onLinkAccount`. */
export interface GuestSignIn {
  readonly anonymousUser: { readonly user: { readonly id: string } }
  readonly newUser: { readonly user: { readonly id: string; readonly isAnonymous?: unknown } }
}

interface Move {
  readonly guest: string
  readonly user: string
  readonly paths: readonly string[]
}

type Found = Pick<Entry, 'path' | 'created'> & { readonly characters: number }

/** The paths that the app has moved in each sign-in. They are moved once more when the guest can no longer write. */
export const movedPaths = new WeakMap<GuestSignIn['anonymousUser'], readonly string[]>()

/**
 * Moves a guest's entries to the user as whom they have signed in, with their exact data, creation times and files.
 * Filters and actions don't run. If the user has another entry at a path, the guest's goes below `USER/GUEST`. If that
 * would show what a read filter hides, it stays, and `onDeleted` waits for it. The call can be repeated.
 * @param paths each has the segment `{sub}` for the id, and includes all below it. Any other but the last may be `*`.
 * @throws SKERRY_PATH_INVALID, SKERRY_VALUE_TAKEN, SKERRY_WRITE_FAILED; the sign-in then fails, and the guest stays
 * @example anonymous({ onLinkAccount: (link) => moveGuest(node, link, ['users/{sub}']) })
 */
export async function moveGuest(
  node: Pick<FeatureNode, 'state'>,
  { anonymousUser, newUser }: GuestSignIn,
  paths: readonly string[],
): Promise<void> {
  if (typeof paths !== 'object')
    throw skerryError('PATH_INVALID', String(paths), `pass a list, such as ['users/${SUB}']`)
  paths.forEach(assertMovable)
  const guest = anonymousUser.user.id
  const user = newUser.user.id
  // The plugin deletes no guest in these cases.
  if (user === guest || newUser.user.isAnonymous) return
  await moveEntries(node, { guest, user, paths })
  movedPaths.set(anonymousUser, [...(movedPaths.get(anonymousUser) ?? []), ...paths])
}

function assertMovable(path: string): void {
  const segments = String(path).split('/')
  if (segments.filter((segment) => segment === SUB).length !== 1 || segments.at(-1) === '*')
    throw skerryError('PATH_INVALID', path, `moveGuest needs one segment ${SUB}, and no last *`)
  assertDeletable(path.replace(SUB, 'id'))
  assertKey(path.replace(SUB, 'id'))
}

/**
 * Goes to the store, since a filter may hide, change or refuse an entry, and an action would run again.
 * Resolves to the paths of the entries that have no safe place, and stay.
 */
export async function moveEntries(node: Pick<FeatureNode, 'state'>, move: Move): Promise<string[]> {
  const { parts } = node.state.text
  const { store, uniqueness } = parts
  const commit = async (writes: readonly Write[]): Promise<void> => {
    await uniqueness?.ready(writes)
    await (uniqueness ?? store).write(writes)
  }
  const staying = new Set<string>()
  await store.catchUp?.()
  for (const template of move.paths) {
    const root = template.replace(SUB, move.guest)
    const patterns = [root, `${root}/**`]
    const found: Found[] = []
    for (const pattern of patterns)
      await store.visit(pattern, (entry) =>
        found.push({ path: entry.path, created: entry.created, characters: sizeOf(entry) }),
      )
    const idAt = template.split('/').indexOf(SUB)
    const by = createWriter(move.user, patterns)
    let writes: Write[] = []
    let characters = 0
    for (const entry of found) {
      const under = (id: string) => entry.path.split('/').with(idAt, id).join('/')
      const targets = { wanted: under(move.user), aside: under(`${move.user}/${move.guest}`) }
      writes.push(...planMove(parts, entry, targets, { by, staying }))
      characters += entry.characters + ENTRY_CHARACTERS
      if (characters < MAX_COMMIT_CHARACTERS && entry !== found.at(-1)) continue
      await commit(writes)
      writes = []
      characters = 0
    }
  }
  return [...staying]
}

/** The node trusts its own references to files. This writer gets only the files that are attached to the guest's paths. */
function createWriter(user: string, readable: readonly string[]): Writer & { paths: unknown } {
  return { name: user, authenticated: true, may: () => true, paths: () => readable }
}

/** Plans the writes for one entry. The delete precedes the puts: it reads the newest data, and frees its unique values. */
function planMove(
  parts: StateParts,
  { path, created }: Found,
  { wanted, aside }: { wanted: string; aside: string },
  { by, staying }: { by: Writer; staying: Set<string> },
): Write[] {
  let isTaken = false
  let dataOfUser: Entry['data'] | undefined
  let moving: { target: string; data: string } | undefined
  const inspect: Write['decide'] = (stored, isDamaged, isDeferred) => {
    isTaken = Boolean(stored || isDamaged || isDeferred)
    dataOfUser = stored?.data
    return undefined
  }
  const remove: Write['decide'] = (stored) => {
    moving = undefined
    if (stored === undefined) return undefined
    if (stored.data === dataOfUser) return null
    if (isTaken && wouldReveal(parts, stored, aside)) return void staying.add(path)
    moving = { target: isTaken ? aside : wanted, data: stored.data! }
    return null
  }
  const put = (target: string): Write => ({
    path: target,
    by,
    created,
    decide() {
      if (moving?.target !== target) return undefined
      assertWritable(target)
      parts.uniqueness?.claim(target, moving.data)
      return moving.data
    },
  })
  return [
    { path: wanted, by, decide: inspect },
    { path, by, decide: remove },
    put(wanted),
    put(aside),
  ]
}

/** True if the user could read more of the entry at `aside`, which the read filters or `hide` of its path don't cover. */
function wouldReveal({ rules, listHiddenByAny }: StateParts, entry: Entry, aside: string): boolean {
  if (!rules.isOpen(aside, 'read')) return false
  if (!rules.isOpen(entry.path, 'read')) return true
  const hiddenAside = listHiddenByAny?.(aside) ?? []
  if (listHiddenByAny?.(entry.path).some((name) => !hiddenAside.includes(name))) return true
  const reader = rules.reader(entry.path)
  try {
    return reader !== undefined && !showsAll(runThrough(reader.showAll([entry]))[0], entry)
  } catch (error) {
    if (error instanceof SkerryError && error.code === 'SKERRY_FILTER_REFUSED') return true
    throw error
  }
}

/** A filter that only adds computed fields hides nothing. */
function showsAll(shown: Entry | undefined, stored: Entry): boolean {
  const includes = (whole: unknown, part: unknown): boolean =>
    isRecord(whole) && isRecord(part)
      ? Object.keys(part).every((name) => includes(whole[name], part[name]))
      : isEqual(whole, part)
  return shown !== undefined && includes(JSON.parse(shown.data!), JSON.parse(stored.data!))
}
