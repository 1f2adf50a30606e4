import { findingEnd, nextPart, skipSpace, stringEnd, valueStart } from '../../core/json.ts'
import { lastPlaceOf, memberJson, nameOrNone } from '../../core/query/fields.ts'
import { endsStep, STEP_CHARACTERS, type Steps } from '../../core/turns.ts'

/** Finds a member like {@link memberJson}, but yields regularly in long data. */
export function* findingMember(data: string, names: readonly string[]): Steps<string | undefined> {
  const open = skipSpace(data, 0)
  if (data.length <= STEP_CHARACTERS || data[open] !== '{') return memberJson(data, names)
  const [name, ...inner] = names
  const last = lastPlaceOf(data, name!)
  yield
  let found: string | undefined
  for (let at = skipSpace(data, open + 1); data[at] === '"' && at <= last;) {
    const nameEnd = stringEnd(data, at)
    const start = valueStart(data, nameEnd)
    const end = yield* findingEnd(data, start)
    if (nameOrNone(data, at, nameEnd) === name) found = data.slice(start, end)
    if (endsStep(at, (at = nextPart(data, end)))) yield
  }
  return found === undefined || inner.length === 0 ? found : yield* findingMember(found, inner)
}
