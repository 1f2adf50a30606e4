import { CommaList } from '../../core/comma-list.ts'
import { skerryError } from '../../core/errors.ts'
import {
  isSameJson,
  valueEnd,
  jsonKind,
  nameIn,
  nextPart,
  skipSpace,
  splitElements,
  splitFields,
  stringEnd,
  valueStart,
} from '../../core/json.ts'
import { MAX_DEPTH } from '../../core/json-scan.ts'

// JSON Patch (RFC 6902) as clients send it. The operations change a tree that is unfolded only where they reach.
// Everything else in it is a leaf: the JSON text as it was written.

/** Maximum number of operations in one JSON Patch. */
export const MAX_OPERATIONS = 1000

/** The most segments of a JSON Pointer, and the most characters of all pointers of a patch. */
const [MAX_POINTER_DEPTH, MAX_POINTER_CHARACTERS] = [64, 1_000_000]

/** Limits the work of one JSON Patch to the cost of reading a maximum-size entry this many times. */
const MAX_PASSES = 4

/** The cost of a JSON Patch `test` that must compare by value, relative to reading the same text. */
const COMPARE_COST = 32

/** The number of array elements that a JSON Patch can shift at the cost of reading one character. */
const ELEMENTS_MOVED = 8

/** A partly parsed JSON value: raw JSON text, or an array or object of such values. */
type Tree = string | Tree[] | Fields

/** A lazily parsed JSON object. Only the fields named by a JSON Patch are parsed; the rest stays raw text. */
interface Fields {
  [name: string]: Tree
  /** The object's contents in their original order: the names of parsed fields, and unparsed text between them. */
  [ORDER]?: readonly Part[]
}

const ORDER = Symbol('order')

type Part = { readonly name: string } | { readonly text: string }

interface PatchOperation {
  readonly at: number
  readonly op: string
  readonly pointer: string
  readonly from: string | undefined
  /** The `value` of the JSON Patch operation, as JSON text; undefined if it has none. */
  readonly value: string | undefined
}

/**
 * Applies a JSON Patch atomically.
 * @param data valid JSON
 * @param patch valid JSON
 * @param maxCharacters the limit on all copied text, since copies of copies grow exponentially
 * @param worked called with the number of characters that the patch has read
 * @throws SKERRY_PATCH_INVALID, SKERRY_PATCH_TEST_FAILED, SKERRY_DATA_TOO_LARGE
 */
export function applyOperations(
  data: string,
  patch: string,
  maxCharacters: number,
  worked?: (characters: number) => void,
): string {
  const operations = operationsIn(patch)
  const patching = new Patching(data, operations, maxCharacters)
  for (const operation of operations) {
    patching.apply(operation)
  }
  worked?.(patching.work)
  return patching.text
}

function operationsIn(patch: string): PatchOperation[] {
  if (jsonKind(patch) !== 'array') throw skerryError('PATCH_INVALID', 'an array is expected')
  const texts = splitElements(patch)
  if (texts.length > MAX_OPERATIONS) {
    throw skerryError('PATCH_INVALID', `it has more than ${MAX_OPERATIONS} operations`)
  }
  return texts.map(readOperation)
}

/** Applies the operations of one JSON Patch to an entry's data. */
class Patching {
  #tree: Tree
  /** The field names in the patch's JSON Pointers. Only these fields of the data are parsed. */
  readonly #names = new Set<string>()
  readonly #maxCharacters: number
  #copied = 0
  /** The number of characters that the patch has read from the document. */
  work = 0
  readonly #maxWork: number

  constructor(data: string, operations: readonly PatchOperation[], maxCharacters: number) {
    this.#tree = data
    let room = MAX_POINTER_CHARACTERS
    for (const { at, pointer, from = '' } of operations) {
      if ((room -= pointer.length + from.length) < 0) throw invalid(at, 'the pointers are too long')
      for (const name of [...namesIn(pointer, at), ...namesIn(from, at)]) this.#names.add(name)
    }
    this.#maxCharacters = maxCharacters
    this.#maxWork = MAX_PASSES * Math.max(maxCharacters, data.length)
  }

  get text(): string {
    return textOf(this.#tree)
  }

  apply(operation: PatchOperation): void {
    const { at, op, pointer, from, value } = operation
    switch (op) {
      case 'copy': {
        const copy = this.#textAt(from!, at)
        this.#copied += copy.length
        if (this.#copied > this.#maxCharacters) this.#refuse()
        return this.#change({ ...operation, op: 'add' }, copy)
      }
      case 'move': {
        const moved = this.#find(from!, at)
        if (from === pointer) return
        this.#change({ ...operation, op: 'remove', pointer: from! })
        return this.#change({ ...operation, op: 'add' }, moved)
      }
      case 'test':
        if (this.#equals(this.#textAt(pointer, at), value!)) return
        throw skerryError('PATCH_TEST_FAILED', at, pointer)
      default:
        this.#change(operation, value)
    }
  }

  /** Applies an `add`, `replace` or `remove` operation. */
  #change({ at, op, pointer }: PatchOperation, value?: Tree): void {
    if (op === 'remove' && pointer === '') {
      throw invalid(at, "the root can't be removed; delete the entry instead")
    }
    if (pointer === '') return void (this.#tree = value!)
    if (op !== 'add') this.#find(pointer, at)
    const parent = this.#unfold(pointer, at) as Tree[] | Fields
    const name = namesIn(pointer, at).at(-1)!
    if (Array.isArray(parent)) {
      const index = name === '-' ? parent.length : Number(name)
      if (index > parent.length) throw invalid(at, `'${pointer}' is beyond the end of its array`)
      this.#spend(parent.length / ELEMENTS_MOVED)
      parent.splice(index, op === 'add' ? 0 : 1, ...(op === 'remove' ? [] : [value!]))
    } else if (op === 'remove') delete parent[name]
    else parent[name] = value!
  }

  #equals(text: string, value: string): boolean {
    if (text === value) return true
    this.#spend(COMPARE_COST * Math.min(text.length, value.length))
    return isSameJson(text, value)
  }

  /** Returns the value at a JSON Pointer in the document being patched. Throws if there is none. */
  #find(pointer: string, at: number): Tree {
    const parent = this.#unfold(pointer, at)
    const found = pointer === '' ? this.#tree : childOf(parent, namesIn(pointer, at).at(-1)!)
    if (found === undefined) throw invalid(at, `nothing is at '${pointer}'`)
    return found
  }

  #textAt(pointer: string, at: number): string {
    const found = this.#find(pointer, at)
    const text = textOf(found)
    if (typeof found !== 'string') this.#spend(text.length)
    return text
  }

  /** Parses the document lazily along a JSON Pointer, and returns the parent of the pointer's target. */
  #unfold(pointer: string, at: number): Tree {
    const names = namesIn(pointer, at)
    if (names.length === 0) return this.#tree
    this.#tree = this.#opened(this.#tree, names)
    let parent = this.#tree
    for (const [depth, name] of names.entries()) {
      assertContainer(parent, name, at)
      if (depth === names.length - 1) break
      const child = childOf(parent, name)
      if (child === undefined) throw invalid(at, `nothing is at '${pointer}'`)
      const opened = this.#opened(child, names.slice(depth + 1))
      parent = (parent as Record<string, Tree>)[name] = opened
    }
    return parent
  }

  #opened(tree: Tree, names: readonly string[]): Tree {
    if (typeof tree !== 'string') return tree
    this.#spend(tree.length)
    return unfoldAt({ text: tree, start: skipSpace(tree, 0) }, names, this.#names).tree
  }

  #spend(characters: number): void {
    this.work += characters
    if (this.work > this.#maxWork) this.#refuse()
  }

  #refuse(): never {
    throw skerryError('DATA_TOO_LARGE', this.#maxCharacters)
  }
}

const NEEDS: Readonly<Record<string, 'value' | 'from' | undefined>> = {
  add: 'value',
  replace: 'value',
  test: 'value',
  move: 'from',
  copy: 'from',
  remove: undefined,
}

function readOperation(text: string, at: number): PatchOperation {
  if (jsonKind(text) !== 'object') throw invalid(at, 'an object is expected')
  const fields = splitFields(text)
  const op = readString(fields, 'op', at)
  if (!Object.hasOwn(NEEDS, op)) throw invalid(at, `'${op}' is not an operation of RFC 6902`)
  const pointer = readString(fields, 'path', at)
  const value = fields.get('value')
  if (NEEDS[op] === 'value' && value === undefined) throw invalid(at, "'value' is missing")
  const from = NEEDS[op] === 'from' ? readString(fields, 'from', at) : undefined
  if (op === 'move' && pointer.startsWith(`${from}/`)) {
    throw invalid(at, "a value can't be moved into itself")
  }
  return { at, op, pointer, from, value }
}

function readString(fields: ReadonlyMap<string, string>, name: string, at: number): string {
  const text = fields.get(name)
  if (text === undefined || jsonKind(text) !== 'string') {
    throw invalid(at, `'${name}' must be a string`)
  }
  return JSON.parse(text) as string
}

/**
 * Splits a JSON Pointer (RFC 6901) into its unescaped segments.
 * @throws SKERRY_PATCH_INVALID if the pointer is malformed, too deep, or could cause prototype pollution
 */
function namesIn(pointer: string, at: number): string[] {
  if (pointer === '') return []
  if (!pointer.startsWith('/') || /~(?![01])/.test(pointer)) {
    throw invalid(at, `'${pointer}' is not a JSON Pointer`)
  }
  // Avoid `replaceAll`, which takes 90 bytes of heap for each match.
  const unescaped = (name: string) => name.split('~1').join('/').split('~0').join('~')
  const [, ...names] = pointer.split('/', MAX_POINTER_DEPTH + 2).map(unescaped)
  if (names.length > MAX_POINTER_DEPTH) throw invalid(at, 'its pointer is too deep')
  for (const [depth, name] of names.entries()) {
    if (name === '__proto__' || (name === 'prototype' && names[depth - 1] === 'constructor')) {
      throw invalid(at, `'${pointer}' refers to a prototype`)
    }
  }
  return names
}

/** Lists the names that lead to each value that a valid patch changes. */
export function changedPointersIn(patch: string): string[][] {
  const changes = operationsIn(patch).filter(({ op }) => op !== 'test')
  return changes.map(({ pointer, at }) => namesIn(pointer, at))
}

/**
 * Lists the values that a patch copies, moves or tests.
 * @throws SKERRY_PATCH_INVALID
 */
export function readPointersIn(patch: string) {
  return operationsIn(patch).flatMap(
    ({ at, op, pointer: own, from: pointer = op === 'test' ? own : undefined }) =>
      pointer === undefined ? [] : { at, op, pointer, names: namesIn(pointer, at) },
  )
}

/** A JSON text, and the offset at which a value starts in it. */
interface Place {
  readonly text: string
  readonly start: number
}

/** A partly parsed JSON value. `end` is the offset at which the value ends in the source text. */
interface Unfolded {
  readonly tree: Tree
  readonly end: number
}

/**
 * Parses only the JSON objects and arrays that lead to a JSON Pointer's target. The rest stays text.
 * @param names the segments of the pointer that are still to be followed
 * @param all every property name used by any pointer in the JSON Patch
 */
function unfoldAt(place: Place, names: readonly string[], all: ReadonlySet<string>): Unfolded {
  const { text, start } = place
  if (names.length > 0 && text[start] === '{') return unfoldFields(place, names, all)
  if (names.length > 0 && text[start] === '[') return unfoldElements(place, names, all)
  const end = valueEnd(text, start)
  return { tree: text.slice(start, end), end }
}

function unfoldFields(
  { text, start }: Place,
  [next, ...rest]: readonly string[],
  all: ReadonlySet<string>,
): Unfolded {
  // Without a prototype, `__proto__` is an ordinary field name.
  const tree = Object.create(null) as Fields
  const order: Part[] = []
  let from = skipSpace(text, start + 1)
  let [at, to] = [from, from]
  const pass = (): void => {
    if (to > from) order.push({ text: text.slice(from, to) })
  }
  while (text[at] !== '}') {
    const nameEnd = stringEnd(text, at)
    const name = nameIn(text, at, nameEnd)
    const valueAt = valueStart(text, nameEnd)
    if (all.has(name)) {
      pass()
      const value = unfoldAt({ text, start: valueAt }, name === next ? rest : [], all)
      if (!Object.hasOwn(tree, name)) order.push({ name })
      tree[name] = value.tree
      at = from = to = nextPart(text, value.end)
    } else {
      to = valueEnd(text, valueAt)
      at = nextPart(text, to)
    }
  }
  pass()
  tree[ORDER] = order
  return { tree, end: at + 1 }
}

function unfoldElements(
  { text, start }: Place,
  [next, ...rest]: readonly string[],
  all: ReadonlySet<string>,
): Unfolded {
  const tree: Tree[] = []
  const index = Number(next)
  let at = skipSpace(text, start + 1)
  while (text[at] !== ']') {
    const inner = tree.length === index ? rest : []
    const element = unfoldAt({ text, start: at }, inner, all)
    tree.push(element.tree)
    at = nextPart(text, element.end)
  }
  return { tree, end: at + 1 }
}

const INDEX = /^(0|[1-9]\d{0,8}|-)$/

function assertContainer(parent: Tree, name: string, at: number): void {
  if (typeof parent === 'string')
    throw invalid(at, `'${name}' would be inside a value that is not an object or array`)
  if (Array.isArray(parent) && !INDEX.test(name)) {
    throw invalid(at, `'${name}' is not an index of an array`)
  }
}

function childOf(parent: Tree, name: string): Tree | undefined {
  return (parent as Record<string, Tree>)[name]
}

function textOf(tree: Tree, depth = 0): string {
  if (typeof tree === 'string') return tree
  // Refuse before the stack overflows: each move can nest the tree deeper.
  if (depth === MAX_DEPTH) throw skerryError('DATA_TOO_COMPLEX', 'levels', MAX_DEPTH)
  const parts = new CommaList()
  if (Array.isArray(tree)) {
    for (const element of tree) parts.add(textOf(element, depth + 1))
    return `[${parts.text}]`
  }
  const left = new Set(Object.keys(tree))
  for (const part of [...(tree[ORDER] ?? []), ...[...left].map((name) => ({ name }))]) {
    if ('text' in part) parts.add(part.text)
    else if (left.delete(part.name))
      parts.add(`${JSON.stringify(part.name)}:${textOf(tree[part.name]!, depth + 1)}`)
  }
  return `{${parts.text}}`
}

function invalid(at: number, why: string): Error {
  return skerryError('PATCH_INVALID', `operation ${at}: ${why}`)
}
