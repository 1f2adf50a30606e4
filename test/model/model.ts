/** The model: what a node answers if it does one thing at a time. It shares no code with `src`. */
import { isDeepStrictEqual } from 'node:util'

export type Data = Readonly<Record<string, unknown>>

/** Conditions by field and operator, such as `{ n: { lt: 5 } }`. */
export type Where = Readonly<Record<string, Data>>

export interface Query {
  readonly where?: Where
  readonly orderBy?: string
  readonly order?: 'asc' | 'desc'
  readonly limit?: number
}

export interface Write {
  readonly op: 'set' | 'push' | 'patch' | 'add' | 'delete'
  readonly path: string
  readonly data?: Data
  /** `*` or a version. In a program, `seen` stands for the version that the round began with. */
  readonly ifMatch?: string
  readonly ifNoneMatch?: '*'
  readonly where?: Where
  /** The data of the version in `ifMatch`. No two versions have equal data, so the model needs no clock. */
  readonly seen?: Data
}

export interface Read {
  readonly op: 'get' | 'list' | 'count'
  readonly path: string
  readonly query?: Query
}

export type Command = Read | Write | { readonly op: 'batch'; readonly writes: readonly Write[] }

export type Row = readonly [path: string, data: Data]

/** Rows for `get` and `list`, a number for `count`, and `done` or the code of an error for a write. */
export type Answer = readonly Row[] | number | string

/** A command as its caller saw it. Times are places in the order of all events of a run. */
export interface Call {
  readonly caller: string
  /** Calls of one line must take effect in order: the writes of a client, or the values of a watch. */
  readonly line?: string
  readonly command: Command
  readonly began: number
  ended: number
  /** `unknown` if a fault took the answer. Such a write may take effect later, or never. */
  answer: Answer
}

export type State = ReadonlyMap<
  string,
  { readonly data: Data; readonly creator: Call; readonly writer?: Call }
>

export interface Outcome {
  readonly state: State
  readonly answer: Answer
}

export function isRead(command: Command): command is Read {
  return ['get', 'list', 'count'].includes(command.op)
}

/** Lists all that a call may do in a state. */
export function outcomesOf(state: State, call: Call): Outcome[] {
  const { command } = call
  if (isRead(command)) {
    const rows = select(state, command.path, command.query)
    return [{ state, answer: command.op === 'count' ? rows.length : rows }]
  }
  if (command.op === 'delete' && command.path.includes('*')) {
    return deletions(state, select(state, command.path, command), call)
  }
  const next = new Map(state)
  for (const write of command.op === 'batch' ? command.writes : [command]) {
    const path = write.op === 'push' ? pushedPath(write.data!) : write.path
    const before = next.get(path)
    const refusals = refusalsOf(write, before?.data)
    if (refusals.length > 0) return refusals.map((answer) => ({ state, answer }))
    if (write.op === 'delete') next.delete(path)
    else
      next.set(path, {
        data: changed(write, before?.data),
        creator: before?.creator ?? call,
        writer: call,
      })
  }
  return [{ state: next, answer: 'done' }]
}

/** Names a pushed entry by its write, since the model can't know the index that it gets. */
export function pushedPath(data: Data): string {
  return `log/${String(data['id'])}`
}

/**
 * Deletes rows. An entry that somebody else creates while the delete runs may stay; with `where`, a changed one too.
 */
export function deletions(state: State, rows: readonly Row[], call: Call): Outcome[] {
  let states = [state]
  for (const [path] of rows) {
    const without = states.map((each) => new Map([...each].filter(([other]) => other !== path)))
    const { creator, writer = creator } = state.get(path)!
    states = precedes('where' in call.command ? writer : creator, call)
      ? without
      : [...without, ...states]
  }
  return states.map((each) => ({ state: each, answer: 'done' }))
}

/** True if `a` must take effect before `b`. */
export function precedes(a: Call, b: Call): boolean {
  // A refusal may rest on a write that is not durable yet, which reads don't show.
  if (isRefused(a) && isRead(b.command)) return false
  // The values of a watch all begin together.
  const isEarlier = a.began === b.began ? a.ended < b.ended : a.began < b.began
  const isEarlierInLine = a.line !== undefined && a.line === b.line && isEarlier
  if (a.answer !== 'unknown') return isEarlierInLine || a.ended < b.began
  // A write without an answer keeps its place only among those of the connection that was lost.
  return isEarlierInLine && (b.answer === 'unknown' ? b.began : b.ended) < a.ended
}

export function isRefused({ answer }: Call): boolean {
  return answer === 'SKERRY_PRECONDITION_FAILED' || answer === 'SKERRY_NOT_FOUND'
}

function refusalsOf({ op, ifMatch, ifNoneMatch, seen }: Write, data: Data | undefined): string[] {
  const isUnmet = data ? ifNoneMatch || (seen && !isDeepStrictEqual(seen, data)) : ifMatch
  return [
    ...(isUnmet ? ['SKERRY_PRECONDITION_FAILED'] : []),
    ...(!data && (op === 'patch' || op === 'add') ? ['SKERRY_NOT_FOUND'] : []),
  ]
}

function changed({ op, data }: Write, before: Data | undefined): Data {
  return op === 'patch' || op === 'add' ? merged(op, before, data!) : data!
}

function merged(op: 'patch' | 'add', before: unknown, changes: Data): Data {
  const data = isObject(before) ? { ...before } : {}
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) delete data[name]
    else if (isObject(value)) data[name] = merged(op, data[name], value)
    else data[name] = op === 'add' ? Number(data[name] ?? 0) + Number(value) : value
  }
  return data
}

function isObject(value: unknown): value is Data {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

const plain = (text: string) => text.toLowerCase().replaceAll('é', 'e')

const OPERATORS: Record<string, (value: unknown, given: never) => boolean> = {
  eq: (value, given) => value === given,
  lt: (value, given: number) => typeof value === 'number' && value < given,
  gte: (value, given: number) => typeof value === 'number' && value >= given,
  in: (value, given: unknown[]) => given.includes(value),
  startsWith: (value, given: string) => typeof value === 'string' && value.startsWith(given),
  ne: (value, given) => value !== given,
  notIn: (value, given: unknown[]) => !given.includes(value),
  has: (value, given) => Array.isArray(value) && value.includes(given),
  hasAny: (value, given: unknown[]) =>
    Array.isArray(value) && given.some((each) => value.includes(each)),
  contains: (value, given: string) =>
    typeof value === 'string' && plain(value).includes(plain(given)),
  since: (value, given: string) =>
    typeof value === 'string' && Date.parse(value) >= Date.parse(given),
  before: (value, given: string) =>
    typeof value === 'string' && Date.parse(value) < Date.parse(given),
  exists: (value, given: boolean) => (value !== undefined) === given,
}

/** Answers a query. Rows go by path, unless `orderBy` names a number. */
export function select(state: State, pattern: string, query: Query = {}): Row[] {
  const { where = {}, orderBy, order, limit } = query
  const paths = new RegExp(`^${pattern.replaceAll('*', '[^/]+')}$`)
  const fits = (data: Data): boolean =>
    Object.entries(where).every(([field, tests]) =>
      Object.entries(tests).every(([op, given]) => OPERATORS[op]!(data[field], given as never)),
    )
  const rows = [...state]
    .map(([path, { data }]): Row => [path, data])
    .filter(([path, data]) => paths.test(path) && fits(data))
    .sort(byPath)
  if (orderBy) rows.sort(([, a], [, b]) => Number(a[orderBy]) - Number(b[orderBy]))
  return (order === 'desc' ? rows.reverse() : rows).slice(0, limit)
}

export function byPath([a]: Row, [b]: Row): number {
  return a < b ? -1 : 1
}
