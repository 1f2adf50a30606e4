import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { countFields, elementsIn, fieldsIn } from '../../../../core/json.ts'

/** The source texts of parsed objects. */
type Sources = ReadonlyMap<unknown, string>

/** Finds the objects in `value` that have a name twice in `json`, from which it was parsed. */
export function* objectsWithRepeats(value: unknown, json: string): Generator<[object, string]> {
  if (typeof value !== 'object' || value === null) return
  const parts = Array.isArray(value) ? elementsIn(json).entries() : fieldsIn(json)
  if (parts instanceof Map && countFields(json, Infinity) > parts.size) yield [value, json.trim()]
  for (const [key, part] of parts) yield* objectsWithRepeats(Reflect.get(value, key), part)
}

/** Formats a file's content. Each object in `verbatim` keeps its source text, unless it has changed. */
export function textOf(content: object, verbatim?: Sources): string {
  if (!verbatim?.size) return `${JSON.stringify(content, null, 2)}\n`
  const [placeholder, sources] = [randomUUID(), [] as string[]]
  const replacer = (_: string, value: unknown) => {
    const source = verbatim.get(value)
    if (source === undefined || !isDeepStrictEqual(value, JSON.parse(source))) return value
    sources.push(source)
    return placeholder
  }
  return `${JSON.stringify(content, replacer, 2)}\n`.replaceAll(`"${placeholder}"`, () =>
    sources.shift()!,
  )
}
