import { fieldsIn, skipSpace } from '../../json.ts'
import { isEmpty, plus } from './amount.ts'

// A field's key is the list of names that lead to it, each escaped as in JSON, with line feeds between. So a key is
// valid UTF-8, and sorts before the keys within it.

/** Matches most keys, and none that needs unescaping. */
const PLAIN_KEY = /^[\w\n]*$/

export function keyOf(name: string, outer?: string): string {
  const escaped = JSON.stringify(name).slice(1, -1)
  return outer === undefined ? escaped : `${outer}\n${escaped}`
}

export function namesOf(key: string): string[] {
  if (PLAIN_KEY.test(key)) return key.includes('\n') ? key.split('\n') : [key]
  return key.split('\n').map((escaped) => JSON.parse(`"${escaped}"`) as string)
}

/** Names a field as queries do: `sizes.m`. */
export function dotted(key: string): string {
  return namesOf(key).join('.')
}

/** Lists the keys of the objects around a field, outermost first, and then its own. */
export function wayTo(key: string): string[] {
  const way: string[] = []
  for (let at = key.indexOf('\n'); at !== -1; at = key.indexOf('\n', at + 1))
    way.push(key.slice(0, at))
  way.push(key)
  return way
}

export function isObject(text: string | null | undefined): text is string {
  return typeof text === 'string' && text[skipSpace(text, 0)] === '{'
}

/** Splits data into its fields; empty unless the data is an object. */
export function valuesOf(text: string | null | undefined): Map<string, string> {
  return isObject(text) ? fieldsIn(text) : new Map<string, string>()
}

type Branch = Map<string, string | Branch>

/** A JSON object whose fields are read and changed by key. Fields that no key leads into keep their text. */
export class FieldTree {
  readonly #root: Branch

  constructor(text: string | null | undefined) {
    this.#root = valuesOf(text)
  }

  /** The number of top-level fields. */
  get size(): number {
    return this.#root.size
  }

  get text(): string {
    return textOf(this.#root)
  }

  get(key: string): string | undefined {
    const [branch, name] = this.#reach(key, () => false)
    const value = branch?.get(name)
    return value && textOf(value)
  }

  has(key: string): boolean {
    const [branch, name] = this.#reach(key, () => false)
    return branch?.has(name) === true
  }

  isNull(key: string): boolean {
    const [branch, name] = this.#reach(key, () => false)
    return branch?.get(name) === 'null'
  }

  /** Sets or removes a field. Other values on the way to it become objects, as under a merge patch. */
  set(key: string, text: string | undefined): void {
    const [branch, name] = this.#reach(key, () => true)
    if (text === undefined) branch!.delete(name)
    else branch!.set(name, text)
  }

  /** Adds to a field. A missing or null field counts as 0, and other non-numbers are left unchanged. */
  add(key: string, amount: bigint): void {
    const [branch, name] = this.#reach(key, isEmpty)
    const value = branch?.get(name)
    if (typeof value !== 'object') branch?.set(name, plus(value, amount))
  }

  #reach(key: string, replaces: (value?: string) => boolean): [Branch | undefined, string] {
    const names = namesOf(key)
    const last = names.pop()!
    let branch = this.#root
    for (const name of names) {
      let inner = branch.get(name)
      if (typeof inner !== 'object') {
        if (!isObject(inner) && !replaces(inner)) return [undefined, last]
        branch.set(name, (inner = valuesOf(inner)))
      }
      branch = inner
    }
    return [branch, last]
  }
}

function textOf(value: string | Branch): string {
  if (typeof value === 'string') return value
  const fields: string[] = []
  for (const [name, inner] of value) fields.push(`${JSON.stringify(name)}:${textOf(inner)}`)
  return `{${fields.join()}}`
}
