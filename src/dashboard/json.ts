const MAX_INDENT = 40

/** Characters that end a JSON number or literal. */
const MARKS = new Set('{}[],:" \t\r\n')

export interface Readable {
  readonly text: string
  /** True if `text` is the complete JSON; false if it was truncated for display. */
  readonly whole: boolean
}

/**
 * Pretty-prints JSON by changing only white space, since parsing would round long numbers.
 * @param text valid JSON
 * @param characters the length at which the result is cut
 */
export function indented(text: string, characters = Infinity): Readable {
  const parts: string[] = []
  let depth = 0
  let opened = false
  let length = 0
  const add = (part: string): void => {
    parts.push(part)
    length += part.length
  }
  const line = (): void => add(`\n${'  '.repeat(Math.min(depth, MAX_INDENT))}`)
  for (const { token } of tokensOf(text)) {
    if (length > characters) break
    const closes = token === '}' || token === ']'
    if (closes) depth--
    if (opened ? !closes : closes) line()
    add(token)
    opened = token === '{' || token === '['
    if (opened) depth++
    else if (token === ',') line()
    else if (token === ':') add(' ')
  }
  const whole = length <= characters
  const joined = parts.join('')
  return { text: visible(whole ? joined : joined.slice(0, characters)), whole }
}

/** Removes the white space between JSON tokens. */
export function compact(text: string): string {
  const parts: string[] = []
  for (const { token } of tokensOf(text)) parts.push(token)
  return parts.join('')
}

/** Splits a JSON array into the texts of its elements, or an object into its `"name":value` texts. */
export function elementsOf(text: string): string[] {
  const elements: string[] = []
  let depth = 0
  let start = 1
  for (const { token, at } of tokensOf(text)) {
    const closes = token === '}' || token === ']'
    if (closes) depth--
    if (closes ? depth === 0 : depth === 1 && token === ',') {
      const element = text.slice(start, at).trim()
      if (element !== '') elements.push(element)
      start = at + 1
    }
    if (token === '{' || token === '[') depth++
  }
  return elements
}

export function fieldsOf(text: string): Map<string, string> {
  return new Map(
    elementsOf(text).map((field) => {
      const colon = stringEnd(field, 0)
      const value = field.slice(field.indexOf(':', colon) + 1).trim()
      return [JSON.parse(field.slice(0, colon)) as string, value]
    }),
  )
}

interface Token {
  readonly token: string
  readonly at: number
}

/** Splits JSON into tokens, skipping white space. */
function* tokensOf(text: string): Generator<Token> {
  for (let at = 0; at < text.length;) {
    const first = text[at]!
    let end = at + 1
    if (first === '"') end = stringEnd(text, at)
    else if (!MARKS.has(first)) while (end < text.length && !MARKS.has(text[end]!)) end++
    if (first > ' ') yield { token: text.slice(at, end), at }
    at = end
  }
}

/** Finds the offset after a string's closing quote. A regular expression could overflow on megabytes. */
function stringEnd(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let escapes = 0
    while (text[at - 1 - escapes] === '\\') escapes++
    if (escapes % 2 === 0) return at + 1
  }
  return text.length
}

/**
 * Matches invisible characters: control characters, bidirectional marks and zero-width spaces.
 * Zero-width joiners are exempt, since some scripts and emoji need them.
 */
const UNSEEN =
  /[\x00-\x08\x0b-\x1f\x7f-\x9f\xad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/g

/** Escapes invisible characters as JSON does, so the value stays the same. */
export function visible(text: string): string {
  return text.replace(UNSEEN, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Shows the spaces at the ends of a path's segments as `␣`, since `a` and `a ` would look the same. */
export function markSpaces(path: string): string {
  return path.replace(/\p{Zs}+/gu, (spaces, at: number) => {
    const neighbours = [path[at - 1] ?? '/', path[at + spaces.length] ?? '/']
    return neighbours.includes('/') ? '␣'.repeat(spaces.length) : spaces
  })
}

/** Makes each character of a path or a field's name visible. */
export function visiblePath(path: string): string {
  return visible(markSpaces(path))
}

/** Truncates a text, and escapes its invisible characters. */
export function cut(text: string, characters: number): string {
  return text.length > characters ? `${visible(text.slice(0, characters))}…` : visible(text)
}

/** A database entry without rounding: its timestamps are bigints, and its data is unparsed JSON text. */
export interface ExactEntry {
  readonly created: bigint
  readonly updated: bigint
  readonly data: string
}

const HEAD =
  /^\{"created":(\d+),"updated":(\d+),"index":"(?:[^"\\]|\\.)*","path":"(?:[^"\\]|\\.)*"$/
const DATA = ',"data":'

/** Parses an entry from a node's response; undefined if the text is not an entry. */
export function exactEntry(text: string): ExactEntry | undefined {
  const split = text.indexOf(DATA)
  const [, created, updated] = HEAD.exec(text.slice(0, Math.max(0, split))) ?? []
  if (created === undefined || updated === undefined) return undefined
  const data = text.slice(split + DATA.length, -1)
  return { created: BigInt(created), updated: BigInt(updated), data }
}
