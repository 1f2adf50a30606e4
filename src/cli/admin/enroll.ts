import type { Command } from 'commander'
import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { skerryError } from '../../core/errors.ts'
import { placeholderMistake } from '../../core/mistakes/placeholder.ts'
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from '../../core/mode.ts'
import { syncUpwards } from '../../runtime/fsync.ts'
import type { Permission } from '../../server/tokens/permissions.ts'
import { fileFailure, pathToCreate } from '../file.ts'
import {
  assertThere,
  collect,
  editTokenFile,
  fileCommand,
  type FileFlags,
  newToken,
} from './token-file.ts'
import { writeOut } from '../output.ts'

const CONFIG_FILE = 'skerry.json'
const TOKEN_FILE = 'peer.token'

const PLACEHOLDER = /\{(node|sub)\}/g

interface EnrollFlags extends FileFlags {
  readonly leader: string
  readonly out: string
  readonly pullKey?: string[]
  readonly pushKey?: string[]
  readonly key?: string[]
  readonly evict?: string[]
  readonly place?: string
  readonly allowPlainPeerToken?: true
}

export function addEnroll(program: Command): void {
  fileCommand(
    program,
    'enroll',
    'set up a new follower: add its token, and write the files for its machine',
  )
    .argument('<id>', 'its node id, such as shop-7; {node} in a pattern stands for it')
    .requiredOption('--leader <url>', 'the address at which it reaches the node of this token file')
    .requiredOption(
      '--out <dir>',
      `where to write ${CONFIG_FILE} and ${TOKEN_FILE}`,
      pathToCreate('--out'),
    )
    .option('--pull-key <path>', 'a path or glob that it only receives; again for more', collect)
    .option('--push-key <path>', 'one that it only sends', collect)
    .option('--key <path>', 'one that goes both ways', collect)
    .option(
      '--evict <glob=age>',
      "pushed entries that it drops, such as 'sales/shop-7/*=90d'",
      collect,
    )
    .option('--place <place>', 'where it is, such as north/depot; users there can sign in at it')
    .option('--allow-plain-peer-token', 'let it show its token to a leader without TLS')
    .action(enroll)
}

async function enroll(id: string, given: EnrollFlags): Promise<void> {
  const flags = withPlaceholdersFilled(given, id)
  const { tokenFile, out, place } = flags
  const config = await checkedConfig(id, flags)
  const { token, sha256 } = newToken()
  const files = new Map([
    [join(out, TOKEN_FILE), `${token}\n`],
    [join(out, CONFIG_FILE), `${JSON.stringify(config, null, 2)}\n`],
  ])
  // A mistyped name would make a file that no node reads.
  assertThere(tokenFile)
  for (const file of files.keys())
    if (existsSync(file))
      throw skerryError('FILE_FAILED', file, 'it exists; name another folder by --out')
  const written: string[] = []
  try {
    await mkdir(out, { recursive: true, mode: PRIVATE_DIRECTORY })
    for (const [file, text] of files) {
      await writeFile(file, text, { flag: 'wx', mode: PRIVATE_FILE, flush: true })
      written.push(file)
    }
    await syncUpwards(out)
    await editTokenFile(tokenFile, ({ tokens = [], ...rest }) => {
      const taken = tokens.find(({ name, nodes }) => name === id || nodes?.includes(id))
      if (taken !== undefined) {
        const why = `'${id}' has a token already; for a new machine, copy its files, or run 'skerry token remove ${taken.name}' first`
        throw skerryError('TOKEN_FILE_UNCHANGED', tokenFile, why)
      }
      const record = { name: id, sha256, nodes: [id], place, rights: permissionsOf(flags) }
      return { ...rest, tokens: [...tokens, record] }
    })
  } catch (error) {
    for (const file of written) await rm(file)
    throw fileFailure(out, error)
  }
  writeOut(
    `Added '${id}' to ${tokenFile}. Move ${out} to its machine, since ${TOKEN_FILE} is its secret, and run in that folder:\n` +
      `skerry serve --config ${CONFIG_FILE}\n`,
  )
}

/** Replaces placeholders by the node id, which is also the token's name. A configuration would read them literally. */
function withPlaceholdersFilled(flags: EnrollFlags, id: string): EnrollFlags {
  const filled = { ...flags }
  for (const name of ['pullKey', 'pushKey', 'key', 'evict'] as const)
    filled[name] &&= filled[name].map((template) => {
      const pattern = template.replace(PLACEHOLDER, () => id)
      if (placeholderMistake(pattern) === undefined) return pattern
      const why = "write {node} for the node's id, or * for any segment"
      throw skerryError('OPTION_INVALID', name, template, why)
    })
  return filled
}

/** Builds the follower's configuration, and checks it as its node will. */
async function checkedConfig(id: string, flags: EnrollFlags) {
  const { leader, pullKey, pushKey, key, evict, place, allowPlainPeerToken } = flags
  if ((pullKey ?? pushKey ?? key) === undefined)
    throw skerryError('OPTION_INVALID', 'id', id, 'give it a --pull-key, --push-key or --key')
  const config = {
    ...{ id, leader, peerTokenFile: TOKEN_FILE, pullKey, pushKey, key, evict, waitForSync: true },
    ...(place !== undefined && { peopleFromLeader: true }),
    allowPlainPeerToken,
  }
  const { resolveOptions } = await import('../../assembly/options.ts')
  resolveOptions(config)
  const { findPlainRefusal } = await import('../../server/trust/credentials.ts')
  const refusal = allowPlainPeerToken ? undefined : findPlainRefusal(leader)
  if (refusal) throw refusal
  return config
}

/** A follower may also read its pushed patterns, so that a replacement machine can fetch those entries. */
function permissionsOf({ pullKey = [], pushKey = [], key = [] }: EnrollFlags): Permission[] {
  const permissions: Permission[] = [
    { verbs: ['read'], paths: pullKey },
    { verbs: ['read', 'write', 'delete'], paths: [...pushKey, ...key] },
    { verbs: ['admin'], paths: ['link'] },
  ]
  return permissions.filter(({ paths }) => paths!.length > 0)
}
