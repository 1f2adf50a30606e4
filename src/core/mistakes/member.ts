import { excerpt } from '../errors/excerpt.ts'
import { refuseMistake } from './refuse.ts'

/**
 * Returns the `id` of a request whose default is this node.
 * @param sources the fields of the body and of the URL
 * @throws SKERRY_CALL_MISTAKEN if the request has no id, but another field, which may be meant to name a member
 */
export function memberAsked(
  sources: readonly Readonly<Record<string, unknown>>[],
  ownId: string,
): unknown {
  const ids = sources.map(({ id }) => id).filter((id) => id !== undefined && id !== null)
  if (new Set(ids).size > 1)
    refuseMistake("the URL and the body of a request differ in 'id'; give only one")
  if (ids.length > 0) return ids[0]
  const [name] = sources.flatMap((source) => Object.keys(source))
  if (name !== undefined)
    refuseMistake(
      `'${excerpt(name)}' names no member; give 'id', or nothing for the node that is asked`,
    )
  return ownId
}
