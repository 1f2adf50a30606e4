import { isRecord } from '../../core/value.ts'
import { stepTo } from '../../state/rules/violation.ts'
import type { Schema } from '../operation.ts'

/** The keywords whose values are data, in which `$ref` is an ordinary name. */
const DATA = ['const', 'enum', 'default', 'examples']

/** The keywords whose values have a schema under each name. */
const BY_NAME = [
  ...['properties', 'patternProperties', 'dependentSchemas', 'dependencies'],
  ...['$defs', 'definitions'],
]

/** The keywords that give or use names, which could clash with those of another schema in the document. */
const NAMING = ['$id', '$anchor', '$dynamicAnchor', '$dynamicRef']

/**
 * Turns a JSON Schema into named schemas of the OpenAPI document, in which `#` no longer means the schema itself. Each
 * of its definitions gets a name too, since generators of clients follow no reference into a schema. Returns undefined
 * if it refers to its parts by anything but JSON Pointers.
 */
export function embedded(schema: Schema, name: string): Record<string, Schema> | undefined {
  const { $id, $defs, definitions, ...root } = schema
  const defined = Object.entries({ $defs, definitions }).flatMap(([keyword, byName]) =>
    Object.entries(byName ?? {}).map(([key, part]: [string, unknown]) => ({
      at: `/${keyword}${stepTo(key)}`,
      part,
    })),
  )
  const parts = [
    ...defined.map((each, n) => ({ ...each, name: `${name}Part${n + 1}` })),
    { at: '', part: root, name },
  ]
  let isMovable = true
  function moved(part: unknown): unknown {
    if (Array.isArray(part)) return part.map(moved)
    return isRecord(part) ? mapValues(part, movedValue) : part
  }
  function movedValue(value: unknown, keyword: string): unknown {
    if (DATA.includes(keyword)) return value
    if (BY_NAME.includes(keyword) && isRecord(value)) return mapValues(value, moved)
    if (NAMING.includes(keyword)) isMovable = false
    if (keyword !== '$ref') return moved(value)
    const [base, pointer = ''] = String(value).split('#')
    const target = parts.find(({ at }) => `${pointer}/`.startsWith(`${at}/`))
    // The pointer of a definition with an escaped name is not recognised, and must not lead into the root.
    const isLost = target?.at === '' && /^\/(\$defs|definitions|%)/.test(pointer)
    if (target === undefined || isLost || (base !== '' && base !== $id)) isMovable = false
    return target && `#/components/schemas/${target.name}${pointer.slice(target.at.length)}`
  }
  const result = Object.fromEntries(parts.map((each) => [each.name, moved(each.part) as Schema]))
  return isMovable ? result : undefined
}

function mapValues(record: Schema, map: (value: unknown, name: string) => unknown): Schema {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value, name)]))
}
