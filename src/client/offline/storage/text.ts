/** The first character of a string that encodes a bigint in JSON. In a real string, that character is doubled. */
const ESCAPE = '\0'
const BIGINT = '\0n'

/** Writes rows as JSON, with their bigints. */
export function toText(rows: unknown): string {
  return JSON.stringify(rows, (_, value: unknown) => {
    if (typeof value === 'bigint') return `${BIGINT}${value}`
    return typeof value === 'string' && value.startsWith(ESCAPE) ? ESCAPE + value : value
  })
}

export function fromText(json: string): unknown {
  // A reviver makes parsing much slower, and blocks of entries need none.
  if (!json.includes('\\u0000')) return JSON.parse(json)
  return JSON.parse(json, (_, value: unknown) => {
    if (typeof value !== 'string' || !value.startsWith(ESCAPE)) return value
    return value.startsWith(BIGINT) ? BigInt(value.slice(BIGINT.length)) : value.slice(1)
  })
}
