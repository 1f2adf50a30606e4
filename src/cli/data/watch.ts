import type { Command } from 'commander'
import type { IncomingMessage } from 'node:http'
import type { ClientError, ClientOptions, Entry, ListQuery } from '../../client.ts'
import { type SkerryError, skerryError } from '../../core/errors.ts'
import { upgradeError } from '../../core/upgrade.ts'
import { proxyAgent } from '../../runtime/proxy.ts'
import { Query } from '../../core/query/query.ts'
import { invalidRange, searchOf, whereOf } from '../../core/query/words.ts'
import { addListFlags, type ListFlags, periodOf, printHints } from './find.ts'
import { addRemoteFlags, plainPath, refused, Remote } from '../remote.ts'
import { stopRequest } from '../stop.ts'
import type { ClientTls } from '../tls.ts'
import { writeErr, writeOut } from '../output.ts'

interface WatchFlags extends ListFlags {
  readonly json?: true
}

/** Errors that a retry can't fix. */
const FATAL_CODES: ReadonlySet<string> = new Set(['SKERRY_UNAUTHENTICATED', 'SKERRY_NODE_FOREIGN'])

/** The access to JSON's source text from ES2026, which the types of the project's target lack. */
const sourceJson = JSON as unknown as {
  parse(
    text: string,
    revive: (name: string, value: unknown, context: { source?: string }) => unknown,
  ): unknown
  rawJSON(text: string): unknown
}

type Seen = readonly Entry[] | Entry | null

export function addWatch(program: Command): void {
  addListFlags(addRemoteFlags(program.command('watch')))
    .description('print what a path or glob holds, and every change of it, until Ctrl-C')
    .argument('<path>', "such as users/42 or 'users/*'", plainPath)
    .option('--json', 'print one JSON object per line, with timestamps')
    .action(watch)
}

async function watch(path: string, flags: WatchFlags): Promise<void> {
  const remote = new Remote(flags)
  const { url, tls, token } = remote
  const options = optionsOf(path, flags)
  const { Client } = await import('../../client/client.ts')
  const { system } = await import('../../client/system.ts')
  let blocked: (why: string) => void = () => undefined
  const WebSocket = await socketsOver(url, tls, (why) => blocked(why))
  const platform = { ...system, parseWatched: parseKeepingDigits }
  const client = new Client(url, { WebSocket, ...(token !== undefined && { token }) }, platform)
  const stopped = stopRequest()
  const asked = remote.text('GET', '/?api=rights')
  try {
    await new Promise<void>((resolve, reject) => {
      const print = changePrinter(path, flags.json === true ? jsonLine : plainLine)
      const failed = ({ code, status, message }: ClientError): void =>
        reject(refused(code, status, message))
      blocked = (why) => reject(skerryError('UPGRADE_INVALID', why))
      client.watch(path, options).subscribe(print, failed)
      if (options.where ?? options.search ?? options.orderBy) {
        // Only a list has hints. The watch reports a refusal itself, and outlasts a lost connection.
        client.list(path, { ...options, limit: 1 }).then(
          ({ hints }) => printHints(hints),
          () => undefined,
        )
      }
      // The client retries silently for ever, so a plain request finds out why it can't connect.
      void asked.catch((error: SkerryError) => {
        if (FATAL_CODES.has(error.code)) reject(error)
        if (error.code !== 'SKERRY_NODE_UNREACHABLE') return
        writeErr(`${error.message}; waiting for it\n`)
      })
      void stopped.then(() => resolve())
      process.stdout.on('error', () => resolve())
    })
  } finally {
    await client.close()
  }
}

function optionsOf(path: string, flags: ListFlags): ListQuery {
  const { where, orderBy, order, collate, limit } = flags
  const search = searchOf(flags.search, flags.searchFields, flags.typos)
  const { from, to } = periodOf(flags)
  if (
    !path.includes('*') &&
    (where ?? search ?? orderBy ?? order ?? collate ?? limit ?? from ?? to) !== undefined
  ) {
    throw skerryError('PATH_INVALID', path, `these flags need a glob, such as '${path}/*'`)
  }
  const options = {
    ...{ where: where && whereOf(where), search, orderBy, order, collate },
    ...(limit !== undefined && { limit: Number(limit) }),
    ...(from !== undefined && { from: BigInt(from) }),
    ...(to !== undefined && { to: BigInt(to) }),
  }
  return new Query(options, invalidRange).options
}

/**
 * Makes a WebSocket class with the given TLS settings, and the proxy for `url`.
 * @param blocked called with the reason if a proxy blocks the upgrade
 */
async function socketsOver(
  url: string,
  tls: ClientTls = {},
  blocked: (why: string) => void,
): Promise<NonNullable<ClientOptions['WebSocket']>> {
  const { WebSocket } = await import('ws')
  const { cert, key, ca } = tls
  const agent = await proxyAgent(new URL(url.replace(/^http/, 'ws')))
  return class extends WebSocket {
    constructor(address: string, protocols?: string[]) {
      super(address, protocols, { cert, key, ca: ca && [...ca], agent })
      this.once('unexpected-response', (_request, response: IncomingMessage) => {
        void upgradeError(response).then(({ isBlocked, message }) => {
          if (isBlocked) blocked(message)
          this.terminate()
        })
      })
    }
  }
}

/** Makes a watch listener that prints each changed or removed entry. Entries are compared by object identity. */
function changePrinter(watched: string, line: typeof plainLine): (value: Seen) => void {
  let previous = new Map<string, Entry>()
  return (value) => {
    const entries = value === null ? [] : [value].flat()
    const now = new Map(entries.map((entry) => [entry.path, entry]))
    const gone = [...previous.keys()].filter((path) => !now.has(path))
    // A missing entry gets a line; an empty list gets none.
    if (value === null && gone.length === 0) gone.push(watched)
    const changed = entries.filter((entry) => previous.get(entry.path) !== entry)
    previous = now
    for (const path of gone) writeOut(`${line(path, undefined)}\n`, true)
    // Lists are newest first, so reverse them to print the newest last.
    for (const entry of changed.reverse()) writeOut(`${line(entry.path, entry)}\n`, true)
  }
}

/**
 * Parses JSON, and keeps the text of each number that would be printed differently. It is kept in a symbol, since a
 * watch copies and compares objects field by field.
 */
function parseKeepingDigits(json: string): unknown {
  return sourceJson.parse(json, (_name, value, { source }) =>
    typeof value === 'number' && source !== String(value) ? Symbol.for(source!) : value,
  )
}

function printKeepingDigits(data: unknown): string {
  return JSON.stringify(data, (_name, value: unknown) =>
    typeof value === 'symbol' ? sourceJson.rawJSON(value.description!) : value,
  )
}

function plainLine(path: string, entry: Entry | undefined): string {
  return `${path}\t${entry === undefined ? '(nothing)' : printKeepingDigits(entry.data)}`
}

function jsonLine(path: string, entry: Entry | undefined): string {
  const named = `"path":${JSON.stringify(path)}`
  if (entry === undefined) return `{${named},"deleted":true}`
  const { created, updated, data } = entry
  return `{${named},"created":${created},"updated":${updated},"data":${printKeepingDigits(data)}}`
}
