import { cut, fieldsOf, visible } from '../json.ts'
import { textEditOf } from './text-edit.ts'

/** Matches the reference to a file, of which a list shows only the type. */
const FILE = /\{"\$file":"\w{64}","size":\d+,"type":"([^"]+)"\}/g

const MAX_FIELDS = 3
const VALUE_CHARACTERS = 70

/** Characters of a long value shown before a search match. */
const CONTEXT_CHARACTERS = 24

/** A value in a list, possibly truncated. */
export interface Previewed {
  /** The length of the complete JSON text. */
  readonly characters?: number | undefined
  /** The start of the JSON text. */
  readonly text?: string
  /** The text around a search match in a long value. */
  readonly excerpt?: string
}

/** Highlights the search words in a text. */
export function Marked({ text, words }: { text: string; words: readonly string[] }) {
  if (words.length === 0) return <>{visible(text)}</>
  const escaped = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'))
  const parts = text.split(new RegExp(`(${escaped.join('|')})`, 'iu')).map(visible)
  return <>{parts.map((part, at) => (at % 2 === 1 ? <mark key={at}>{part}</mark> : part))}</>
}

export interface PreviewProps {
  readonly value: Previewed
  readonly words?: readonly string[]
  /** True to show only the JSON fields that match a search word. */
  readonly hitsOnly?: boolean
}

/** Shows the first JSON fields of a value, and any others that match a search word. */
export function Preview({ value, words = [], hitsOnly = false }: PreviewProps) {
  const fields = partsOf(value).filter(([name, text], at) => {
    const isHit = words.some((word) => `${name} ${text}`.toLowerCase().includes(word))
    return isHit || (!hitsOnly && at < MAX_FIELDS)
  })
  return (
    <span class="members">
      {fields.slice(0, 2 * MAX_FIELDS).map(([name, text]) => (
        <span key={name}>
          <span class="quiet">
            <Marked text={cut(name, VALUE_CHARACTERS)} words={words} />{' '}
          </span>
          <Marked text={around(text, words)} words={words} />{' '}
        </span>
      ))}
    </span>
  )
}

function partsOf({
  text = '',
  characters,
  excerpt,
}: Previewed): (readonly [name: string, text: string])[] {
  const edit = textEditOf(text, characters)
  if (edit !== undefined) return [['', edit]]
  if (excerpt !== undefined) return [['', `…${excerpt}…`]]
  // The complete fields of a truncated text can still be parsed.
  const fields = text.startsWith('{') ? [...fieldsOf(text)] : []
  if (fields.length === 0) return [['', text]]
  return fields.map(([name, json]) => [
    name,
    json.startsWith('"') ? (JSON.parse(json) as string) : json.replace(FILE, '$1'),
  ])
}

function around(text: string, words: readonly string[]): string {
  const places = words.map((word) => text.toLowerCase().indexOf(word))
  const start = (places.find((at) => at !== -1) ?? 0) - CONTEXT_CHARACTERS
  const isCut = start > 0 && text.length > VALUE_CHARACTERS
  return cut(isCut ? `…${text.slice(start)}` : text, VALUE_CHARACTERS)
}
