import type { Command } from 'commander'
import { nsToMs } from '../../core/env.ts'
import { naming } from '../../core/errors/excerpt.ts'
import { skerryError } from '../../core/errors.ts'
import { jsonElements, jsonMembers } from '../../core/json.ts'
import { EVERYTHING, isGlob, matches } from '../../core/path.ts'
import { addRemoteFlags, Remote, type RemoteFlags } from '../remote.ts'
import { writeErr, writeOut } from '../output.ts'

const ROUTE = '/_skerry/withheld'

/** The maximum number of paths that a node accepts in one request to `/_skerry/withheld`. */
const MAX_PATHS = 1000

/** The value of the flag `--release` or `--drop`: a list of paths, or `true` if the flag has no arguments. */
type Chosen = readonly string[] | true

interface WithheldFlags extends RemoteFlags {
  readonly release?: Chosen
  readonly drop?: Chosen
  readonly all?: true
  readonly from?: string
  readonly json?: true
}

interface Version {
  readonly path: string
  readonly peer: string
  readonly data: string
  readonly written: bigint
  readonly replacesEvicted: boolean
}

type Listed = Pick<Version, 'path' | 'replacesEvicted'>

interface Page {
  readonly versions: readonly Version[]
  /** The progress of tombstone garbage collection: in each glob `key`, tombstones up to the time `stamp` are purged. */
  readonly horizons: readonly { readonly key: string; readonly stamp: bigint }[]
}

export function addWithheld(program: Command): void {
  addRemoteFlags(program.command('forget'))
    .description("say that a node won't come back, so that no tombstone waits for it")
    .argument('<node>', 'its id, as skerry status lists it')
    .action(forget)
  addRemoteFlags(program.command('withheld'))
    .description(
      'list versions that may undo a delete or replace an evicted entry, or decide on them',
    )
    .option('--release [path...]', 'make these paths or globs visible again, on all nodes')
    .option('--drop [path...]', 'delete these paths or globs, on all nodes')
    .option('--all', 'decide on all that is withheld')
    .option('--from <node>', 'only what this node brought')
    .option('--json', 'print the JSON response of the node')
    .addHelpText(
      'after',
      '\nA line has path, node, data, when it was written, and up to when deletes are forgotten.',
    )
    .action(withheld)
}

async function forget(node: string, flags: RemoteFlags): Promise<void> {
  await new Remote(flags).text('POST', '/_skerry/forget', { body: JSON.stringify({ node }) })
  writeOut(`${node} is forgotten. Nothing waits for it any more.\n`)
}

async function withheld(flags: WithheldFlags): Promise<void> {
  const remote = new Remote(flags)
  if (flags.release !== undefined || flags.drop !== undefined) return decide(remote, flags)
  let count = 0
  const replacing: string[] = []
  for await (const answer of remote.pages(ROUTE)) {
    if (flags.json === true) {
      writeOut(`${answer}\n`, true)
      continue
    }
    const page = readPage(answer)
    const mine = page.versions.filter(({ peer }) => (flags.from ?? peer) === peer)
    writeOut(mine.map((version) => lineOf(version, page)).join(''), true)
    count += mine.length
    replacing.push(...mine.flatMap(({ path, replacesEvicted }) => (replacesEvicted ? path : [])))
  }
  if (replacing.length > 0) {
    writeErr(
      `${naming(replacing)} would replace what the sender has evicted, and only this node still has. Compare with skerry get. --release overwrites this node's entry, --drop keeps it, and skerry set replaces both.\n`,
    )
  }
  if (count > 0 || flags.json === true) return
  const others = flags.from === undefined ? await withheldUnderGoLeaders(remote) : 0
  if (others > 0) {
    writeErr(
      `Only entries that a Go leader has deleted or lost are withheld: ${others}. skerry status says how to list and decide them.\n`,
    )
    return
  }
  writeErr(`Nothing${flags.from === undefined ? '' : ` of ${flags.from}`} is withheld.\n`)
}

/** Counts the entries that a Go leader has deleted or lost. They are withheld too, but have routes of their own. */
async function withheldUnderGoLeaders(remote: Remote): Promise<number> {
  const status = JSON.parse(await remote.text('GET', '/_skerry/status')) as {
    readonly pivot?: { readonly withheld?: number }
  }
  return status.pivot?.withheld ?? 0
}

function readPage(answer: string): Page {
  const fields = jsonMembers(answer)
  return {
    versions: jsonElements(fields.get('withheld') ?? '[]').map(readVersion),
    horizons: jsonElements(fields.get('horizons') ?? '[]').map((text) => {
      const horizon = jsonMembers(text)
      return {
        key: JSON.parse(horizon.get('key')!) as string,
        stamp: BigInt(horizon.get('stamp')!),
      }
    }),
  }
}

function readVersion(text: string): Version {
  const fields = jsonMembers(text)
  const [path, peer] = ['path', 'peer'].map((name) => JSON.parse(fields.get(name)!) as string)
  const [created, updated] = ['created', 'updated'].map((name) => BigInt(fields.get(name)!))
  const written = created! > updated! ? created! : updated!
  return {
    path: path!,
    peer: peer!,
    data: fields.get('data')!,
    written,
    replacesEvicted: fields.has('replacesEvicted'),
  }
}

function lineOf({ path, peer, data, written }: Version, { horizons }: Page): string {
  const timestamps = horizons.filter(({ key }) => matches(key, path)).map(({ stamp }) => stamp)
  const deleted = timestamps.reduce(
    (latest, timestamp) => (timestamp > latest ? timestamp : latest),
    0n,
  )
  const times = [written, ...(deleted > 0n ? [deleted] : [])].map(dateOf)
  return `${[path, peer, data, ...times].join('\t')}\n`
}

function dateOf(timestamp: bigint): string {
  return new Date(nsToMs(timestamp)).toISOString()
}

async function decide(remote: Remote, flags: WithheldFlags): Promise<void> {
  const { json } = flags
  const [release, drop] = [patternsOf('release', flags), patternsOf('drop', flags)]
  const isPlain = flags.from === undefined && ![...release, ...drop].some(isPattern)
  const listed = isPlain ? [] : await versionsFrom(remote, flags.from)
  const replacing = listed.flatMap(({ path, replacesEvicted }) => (replacesEvicted ? path : []))
  if (replacing.length > 0 && (flags.release === true || flags.drop === true)) {
    const why = `${naming(replacing)} would replace what the sender has evicted, so either decision discards an only copy. Nothing was changed. Name the paths or globs to decide on`
    throw skerryError('REQUEST_INVALID', why)
  }
  const chosen = (patterns: readonly string[]): string[] =>
    isPlain ? [...patterns] : pathsMatching(listed, patterns)
  const [released, dropped] = [chosen(release), chosen(drop)]
  const both = released.find((path) => dropped.includes(path))
  if (both !== undefined) {
    throw skerryError('REQUEST_INVALID', `'${both}' can't be both released and dropped`)
  }
  const counts = {
    released: await resolve(remote, 'release', released),
    dropped: await resolve(remote, 'drop', dropped),
  }
  if (counts.released + counts.dropped === 0) {
    throw skerryError('WITHHELD_UNKNOWN', [...release, ...drop].join(' '), flags.from)
  }
  const said = `${counts.released} released, ${counts.dropped} dropped.`
  writeOut(`${json === true ? JSON.stringify(counts) : said}\n`, json)
}

/** Returns the paths given after `--release` or `--drop`. Without any, `--all` or `--from` selects every path. */
function patternsOf(name: 'release' | 'drop', flags: WithheldFlags): readonly string[] {
  const { [name]: chosen, all, from } = flags
  if (chosen === undefined) return []
  if (chosen !== true) return chosen
  if (all === true || from !== undefined) return [EVERYTHING]
  throw skerryError('OPTION_INVALID', `--${name}`, '', 'name paths or globs, or add --all')
}

function isPattern(text: string): boolean {
  return text === EVERYTHING || isGlob(text)
}

function pathsMatching(versions: readonly Listed[], patterns: readonly string[]): string[] {
  return versions.flatMap(({ path }) => (patterns.some((each) => matches(each, path)) ? path : []))
}

async function versionsFrom(remote: Remote, from: string | undefined): Promise<Listed[]> {
  const listed: Listed[] = []
  for await (const answer of remote.pages(ROUTE)) {
    const { versions } = readPage(answer)
    for (const { path, peer, replacesEvicted } of versions)
      if ((from ?? peer) === peer) listed.push({ path, replacesEvicted })
  }
  return listed
}

/** Tells the node to accept or discard the withheld (hidden) versions at `paths`. Returns how many were affected. */
async function resolve(
  remote: Remote,
  how: 'release' | 'drop',
  paths: readonly string[],
): Promise<number> {
  let count = 0
  for (let at = 0; at < paths.length; at += MAX_PATHS) {
    const body = JSON.stringify({ [how]: paths.slice(at, at + MAX_PATHS) })
    const answer = await remote.text('POST', ROUTE, { body })
    const { released, dropped } = JSON.parse(answer) as { released: number; dropped: number }
    count += released + dropped
  }
  return count
}
