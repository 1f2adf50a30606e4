import type { Entry } from '../../../core/entry.ts'
import { skerryError } from '../../../core/errors.ts'
import { type FileReference, filesIn, referencesIn } from '../../../core/file.ts'
import { assertWritable, EVERYTHING, isGlob } from '../../../core/path.ts'
import { assertMay, EVERYONE, type Principal } from '../../../server/access/access.ts'
import type { State } from '../../../state/state.ts'
import type { Writer } from '../../../store/store.ts'
import type { Bearer } from '../context.ts'
import type { Fact } from '../ledger.ts'

/** Describes a writer. The node's own process counts as a caller of a node without tokens. */
export function bearerOf(writer: Writer = EVERYONE): Bearer {
  const owner = `${writer.authenticated ? 'user' : 'guest'} ${writer.name}`
  return { owner, reads: pathsOf(writer as Principal, 'read') }
}

function pathsOf(principal: Principal, verb: 'read' | 'write'): readonly string[] {
  return principal.paths?.(verb) ?? (principal.may(verb, EVERYTHING) ? [EVERYTHING] : [])
}

/** Checks that the caller may write all of `paths`, and some path at all. */
export function assertMayUpload(
  state: State,
  principal: Principal,
  paths: readonly string[],
): void {
  if (pathsOf(principal, 'write').length === 0) assertMay(principal, 'write', EVERYTHING)
  const isOpen =
    state.isOpen(EVERYTHING, 'write') ||
    state.filters().some(({ verbs }) => verbs.includes('write'))
  if (!isOpen) state.assertOpen(EVERYTHING, 'write')
  for (const path of paths) {
    assertWritable(path)
    if (isGlob(path)) throw skerryError('PATH_INVALID', path, 'a glob names many; name one entry')
    assertMay(principal, 'write', path)
    state.assertOpen(path, 'write')
  }
}

/** Finds a reference in an entry or its history, as the read filters show them. Without `file`, the entry's first. */
export async function referenceAt(
  state: State,
  path: string,
  file?: string,
  viewer?: Principal,
): Promise<FileReference | undefined> {
  const isAsked = (hash: string) => hash === (file ?? hash)
  const within = (data: string | null | undefined) =>
    filesIn(data).some(isAsked)
      ? referencesIn(JSON.parse(data!)).find(({ $file }) => isAsked($file))
      : undefined
  let found = within((await state.get(path))?.data)
  let before: number | undefined = Number.MAX_SAFE_INTEGER
  while (found === undefined && file !== undefined && before !== undefined) {
    const { versions, next } = await state.history(path, { before }, viewer)
    for (const { entry } of versions) found ??= within(entry.data)
    before = next
  }
  return found
}

/** False if `static` or a read filter keeps the reference from readers of the path. */
export async function isShown(state: State, { path = '', file, wasShown }: Fact): Promise<boolean> {
  if (!state.isOpen(path, 'read')) return false
  const { rules, store } = state.parts
  try {
    await rules.beforeRead(path)
    if (rules.reader(path) === undefined || (await referenceAt(state, path, file))) return true
    // A reference that is back in the entry is hidden now.
    return wasShown === true && !(await store.read(path))?.data?.includes(file)
  } catch (error) {
    if ((error as { code?: string }).code === 'SKERRY_FILTER_REFUSED') return false
    throw error
  }
}

export async function shownIn(state: State, entry: Entry): Promise<string[] | undefined> {
  const shown = await state.parts.rules.reader(entry.path)?.all([entry])
  return shown?.flatMap(({ data }) => filesIn(data))
}
