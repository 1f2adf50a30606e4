/** The heading of the paths. It marks a table that `export` wrote, whose headings name their types. */
export const PATH_HEADING = '$path'

/** The heading of the data that is no object, as JSON. */
export const DATA_HEADING = '$data'

/** `optional` is text too. In an export, an empty cell of any type but `text` is a member that the entry lacks. */
export type ColumnType = 'text' | 'optional' | 'number' | 'json'

export interface Heading {
  readonly name: string
  readonly type: ColumnType
}

/** Writes a heading such as `stock:number`. What could be misread in a name is escaped as in JSON. */
export function headingText({ name, type }: Heading): string {
  const escaped = name.replace(
    /^[\s$]|\s$|[:\\\p{Cc}\p{Cs}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return type === 'text' && name !== '' ? escaped : `${escaped}:${type}`
}

export function headingIn(text: string): Heading {
  const [, escaped = text, type = 'text'] = /^(.*):(text|optional|number|json)$/s.exec(text) ?? []
  const name = escaped.replace(/\\u[\da-f]{4}/g, (escape) => JSON.parse(`"${escape}"`) as string)
  return { name, type: type as ColumnType }
}
