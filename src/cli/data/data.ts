import { randomUUID } from 'node:crypto'
import type { Command } from 'commander'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { counted } from '../../core/fleet/format.ts'
import { DELETED_HEADER } from '../../core/headers.ts'
import { jsonElements, jsonMembers, oneLine } from '../../core/json.ts'
import { exactJson } from '../../core/query/target.ts'
import { whereOf } from '../../core/query/words.ts'
import { addListFlags, addWhereFlag, find, type ListFlags, type MatchFlags } from './find.ts'
import { print, printData, writeErr, writeOut } from '../output.ts'
import {
  addRemoteFlags,
  type Asked,
  plainPath,
  Remote,
  type RemoteFlags,
  targetOf,
  withQuery,
} from '../remote.ts'
import { stdinText } from '../text.ts'
import { reasonIn } from '../../core/error-reasons.ts'

interface DataFlags extends RemoteFlags {
  readonly json?: true
}

interface WriteFlags extends DataFlags {
  readonly commit?: string
  readonly commitTimeoutMs?: string
  readonly idempotencyKey?: string
}

interface WriteAnswer {
  readonly index?: string
  /** The nodes that have stored the write. Present only if they are fewer than `--commit` asked for. */
  readonly committed?: readonly string[]
  readonly missing?: readonly string[]
}

type Deleted = [{ readonly deleted: number }]

const JSON_FLAG = ['--json', 'print the JSON response of the node'] as const

export function addData(program: Command): void {
  addRemoteFlags(program.command('get'))
    .description('print the data of one entry')
    .argument('<path>', 'such as users/42', plainPath)
    .option('--json', 'print the whole entry, with its times')
    .action(get)
  addListFlags(addRemoteFlags(program.command('list')))
    .description('print the entries that a glob matches, newest created first')
    .argument('<glob>', "such as 'users/*'; quote it, or the shell takes the *", plainPath)
    .option(...JSON_FLAG)
    .action(list)
  addWrites(program)
}

function addWrites(program: Command): void {
  const command = (name: string, about: string, path: string): Command =>
    addRemoteFlags(program.command(name))
      .description(about)
      .argument('<path>', path, plainPath)
      .option(...JSON_FLAG)
      .option('--commit <level>', 'wait until so many nodes have it: ONE, QUORUM or ALL')
      .option('--commit-timeout-ms <ms>', 'how long to wait for that; by default 5000')
      .option(
        '--idempotency-key <key>',
        'make retries safe: the node skips a repeat of a write that it remembers',
      )
  const value = ['<json>', 'the data as JSON; - reads it from stdin'] as const
  command('set', 'create or overwrite an entry', 'such as settings')
    .argument(...value)
    .action(set)
  command('push', 'create an entry under a fresh index', "a glob such as 'users/*'")
    .argument(...value)
    .action(push)
  command('patch', 'merge JSON into the data of an entry', 'such as users/42')
    .argument(
      '<json>',
      'a merge patch (RFC 7396), or an array of operations (RFC 6902); - for stdin',
    )
    .action(patch)
  command(
    'add',
    'add to counters of an entry; the additions of all nodes add up',
    'such as stock/lamp',
  )
    .argument('<json>', 'the amounts by field, such as {"left":-1}; - for stdin')
    .action(add)
  addWhereFlag(
    command(
      'delete',
      'delete an entry, or all that a glob matches',
      "such as users/42 or 'users/*'",
    ),
  ).action(remove)
}

async function get(path: string, flags: DataFlags): Promise<void> {
  if (flags.json !== true && path.includes('*')) {
    throw skerryError('PATH_INVALID', path, `a glob names many; use skerry list '${path}'`)
  }
  const answer = await new Remote(flags).text('GET', targetOf(path))
  await printData(flags.json === true ? answer : dataOf(answer))
}

async function list(glob: string, flags: ListFlags & DataFlags): Promise<void> {
  if (flags.json !== true && !glob.includes('*')) {
    const advice = `it names one entry; use skerry get, or list '${glob}/*' for those below`
    throw skerryError('PATH_INVALID', glob, advice)
  }
  const { limit, order, orderBy, collate } = flags
  const answer = await find(glob, flags, { limit, order, orderBy, collate })
  if (flags.json === true) return printData(answer)
  const lines = jsonElements(answer).map((entry) => `${pathOf(entry)}\t${oneLine(dataOf(entry))}\n`)
  writeOut(lines.join(''), true)
}

/** Creates the handler of a CLI command that sends a JSON body. `typeOf` picks the body's content type. */
function sending(method: string, typeOf: (body: string) => string, headers = {}) {
  return async (path: string, json: string, flags: WriteFlags): Promise<void> => {
    const body = await jsonArgument(json)
    await write(method, path, flags, {
      body,
      headers: { ...headers, 'content-type': typeOf(body) },
    })
  }
}

const set = sending('POST', () => 'application/json')
const patch = sending(
  'PATCH',
  (body) =>
    body.trimStart().startsWith('[')
      ? 'application/json-patch+json'
      : 'application/merge-patch+json',
  { prefer: 'check-patch' },
)

async function add(path: string, json: string, flags: WriteFlags): Promise<void> {
  const { idempotencyKey = randomUUID() } = flags
  await sending('PATCH', () => 'application/add+json')(path, json, { ...flags, idempotencyKey })
}

function keyHeader({ idempotencyKey: key }: WriteFlags): Record<string, string> {
  if (key === undefined) return {}
  if (/^[!-~]{1,255}$/.test(key)) return { 'idempotency-key': key }
  throw skerryError(
    'OPTION_INVALID',
    '--idempotency-key',
    key,
    'use 1 to 255 ASCII characters, without spaces',
  )
}

async function push(glob: string, json: string, flags: WriteFlags): Promise<void> {
  // Without a glob, the POST would overwrite the path itself.
  if (glob.includes('*')) return set(glob, json, flags)
  throw skerryError(
    'PATH_INVALID',
    glob,
    `a push goes to a glob; for a fresh index use '${glob}/*'`,
  )
}

async function remove(path: string, flags: WriteFlags & MatchFlags): Promise<void> {
  if (flags.where === undefined) return write('DELETE', path, flags, {})
  // Counting first prints the hints, which a delete does not get.
  await find(path, flags, { count: 'true' })
  // A node that lacks a condition refuses it in a batch. In a URL, it might ignore it and delete all.
  const body = exactJson([{ op: 'delete', path, where: whereOf(flags.where) }])
  const target = withQuery('/_skerry/batch', {
    commit: flags.commit,
    timeoutMs: flags.commitTimeoutMs,
  })
  const headers = { 'content-type': 'application/json', ...keyHeader(flags) }
  const asked = { body, headers, unhurried: true }
  const answer = await new Remote(flags).text('POST', target, asked)
  const done = JSON.parse(answer) as Deleted | (Required<WriteAnswer> & { results: Deleted })
  const [{ deleted }] = 'results' in done ? done.results : done
  await print(flags.json === true ? answer : `${deleted} deleted`, flags.json)
  if ('results' in done) throw skerryError('COMMIT_UNREACHED', done.committed, done.missing)
}

/**
 * Sends a write, and prints its path.
 * @throws SKERRY_COMMIT_UNREACHED if the write is stored, but on too few nodes
 */
async function write(method: string, path: string, flags: WriteFlags, asked: Asked): Promise<void> {
  const { json, commit, commitTimeoutMs: timeoutMs } = flags
  const target = withQuery(targetOf(path), { commit, timeoutMs })
  const unhurried = commit !== undefined
  const failed = (error: unknown): never => {
    throw withDoubt(error, flags.idempotencyKey)
  }
  const response = await new Remote(flags)
    .ask(method, target, {
      ...asked,
      headers: { ...asked.headers, ...keyHeader(flags) },
      unhurried,
    })
    .catch(failed)
  const answer = await response.text().catch(failed)
  const { index, committed, missing } = answer === '' ? {} : (JSON.parse(answer) as WriteAnswer)
  if (json !== true) await printData(index === undefined ? path : path.replace(/\*$/, index))
  else if (answer !== '') await printData(answer)
  const deleted = response.headers[DELETED_HEADER]
  if (deleted !== undefined && path.includes('*'))
    writeErr(`${counted(Number(deleted), 'entry', 'entries')} deleted\n`)
  if (response.status === 202) throw skerryError('COMMIT_UNREACHED', committed ?? [], missing ?? [])
}

/** Says that a write's outcome is unknown, unless the node has refused it or no connection came about. */
function withDoubt(error: unknown, key: string | undefined): unknown {
  if (!(error instanceof SkerryError)) return error
  const { code, status, message } = error
  if (code !== 'SKERRY_NODE_UNREACHABLE' || reasonIn(error) === 'not-connected') return error
  const advice = key
    ? `repeat it with --idempotency-key ${key}, and it counts once`
    : 'look before you repeat it'
  return new SkerryError(
    code,
    status,
    `${message}. It is unknown whether the write was made: ${advice}`,
  )
}

/** Validates a command's JSON argument, and returns it. For `-`, reads the JSON from stdin. */
async function jsonArgument(argument: string): Promise<string> {
  if (argument === '-') return stdinText()
  try {
    JSON.parse(argument)
  } catch (error) {
    // The shell strips one pair of quotes, so an unquoted string is the most frequent mistake.
    const isWord = /^[^\s"'{}[\]]/.test(argument)
    const advice = isWord ? `text needs quotes of its own: '${JSON.stringify(argument)}'` : ''
    throw skerryError('JSON_INVALID', advice || (error as Error).message)
  }
  return argument
}

/** Extracts an entry's `data` field as JSON text. Parsing it would round large numbers. */
function dataOf(entry: string): string {
  return jsonMembers(entry).get('data') ?? 'null'
}

function pathOf(entry: string): string {
  return JSON.parse(jsonMembers(entry).get('path') ?? '""') as string
}
