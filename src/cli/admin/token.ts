import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { momentIn } from '../../core/moment.ts'
import { reaches } from '../../features/users/places.ts'
import type { Permission } from '../../server/tokens/permissions.ts'
import type { TokenRecord } from '../../server/tokens/schema.ts'
import { table } from '../table.ts'
import {
  assertThere,
  collect,
  editTokenFile,
  fileCommand,
  type FileFlags,
  newToken,
  placeWarning,
  readTokenFile,
} from './token-file.ts'
import { writeErr, writeOut } from '../output.ts'

interface TokenFlags extends FileFlags {
  readonly read?: string[]
  readonly write?: string[]
  readonly delete?: string[]
  readonly history?: string[]
  readonly publish?: true
  readonly monitor?: true
  readonly admin?: true
  readonly role?: string[]
  readonly node?: string[]
  readonly place?: string
  readonly at?: string[]
  readonly expires?: string
}

export function addToken(program: Command): void {
  const token = program.command('token').description('manage the tokens of a token file')
  fileCommand(token, 'add', 'add a new token, and print it this one time; creates a missing file')
    .argument('<name>', 'its holder, as history and logs will name them')
    .option('--read <path>', 'allow reading a path or glob; again for more', collect)
    .option('--write <path>', 'allow writing it', collect)
    .option('--delete <path>', 'allow deleting it', collect)
    .option('--history <path>', 'allow a reader to see its earlier versions', collect)
    .option('--publish', 'allow posting events')
    .option('--monitor', 'allow seeing status and metrics')
    .option('--admin', 'allow operating the node')
    .option('--role <name>', 'allow what this role of the file allows', collect)
    .option('--node <id>', 'allow the node of this id to link', collect)
    .option('--place <place>', 'where that node is, such as north/depot; it gets the users there')
    .option('--at <place>', 'make it valid at these places instead of here', collect)
    .option('--expires <time>', 'its end, such as 2027-01-31')
    .action(add)
  fileCommand(token, 'list', 'list the tokens, with their places, expiry and permissions').action(
    list,
  )
  fileCommand(token, 'remove', 'remove all tokens of a holder')
    .argument('<name>', 'the holder')
    .action(remove)
}

async function add(name: string, flags: TokenFlags): Promise<void> {
  const { tokenFile, expires, node: nodes, role: roles, place, at } = flags
  const permissions = (
    ['read', 'write', 'delete', 'history', 'publish', 'monitor', 'admin'] as const
  ).flatMap((verb): Permission[] => {
    const paths = flags[verb] === true ? ['**'] : flags[verb]
    return paths === undefined ? [] : [{ verbs: [verb], paths }]
  })
  if (nodes !== undefined) permissions.push({ verbs: ['admin'], paths: ['link'] })
  if (permissions.length === 0 && roles === undefined) {
    throw skerryError(
      'OPTION_INVALID',
      'name',
      name,
      "the token has no permission; add one, such as --read 'prices/*'",
    )
  }
  if (expires !== undefined && Date.parse(momentIn(expires) ?? '') <= Date.now()) {
    const why = 'that time is in the past; a date alone means the start of that day'
    throw skerryError('OPTION_INVALID', 'expires', expires, why)
  }
  const { token, sha256 } = newToken()
  const record = { name, sha256, expires, nodes, place, at, roles, rights: permissions }
  const before = await editTokenFile(tokenFile, (file) => {
    // A token's name fills `{sub}`, so it would open the data of whoever had that name first.
    const id = file.people?.find((user) => user.name === name)?.id ?? name
    if (id === name) return { ...file, tokens: [...(file.tokens ?? []), record] }
    const why = `the user '${name}' has the id '${id}'; give a token of theirs that name`
    throw skerryError('TOKEN_FILE_UNCHANGED', tokenFile, why)
  })
  writeOut(`${token}\n`)
  writeErr(`Added to ${tokenFile}. Keep the token now: the file has only its hash.\n`)
  writeErr(placeWarning(before, at))
}

async function list({ tokenFile }: FileFlags): Promise<void> {
  const { tokens = [] } = await readTokenFile(tokenFile)
  const rows = tokens.map((token) => {
    const { name, at = ['here'], place = '-', expires = 'never' } = token
    return [name, at.join(), place, expires, permissionsText(token)]
  })
  const lines = table([['NAME', 'AT', 'PLACE', 'EXPIRES', 'PERMISSIONS'], ...rows])
  writeOut(`${lines.join('\n')}\n`)
}

function permissionsText({ roles = [], rights = [] }: TokenRecord): string {
  const own = rights.map(({ verbs, paths = ['**'], where, fields, hide }) =>
    [
      verbs.join(),
      ...paths,
      where && `where ${JSON.stringify(where)}`,
      fields && `fields ${fields.join()}`,
      hide && `hide ${hide.join()}`,
    ]
      .filter(Boolean)
      .join(' '),
  )
  return [...roles.map((role) => `role ${role}`), ...own].join('; ')
}

async function remove(name: string, { tokenFile }: FileFlags): Promise<void> {
  assertThere(tokenFile)
  const { tokens = [], people = [] } = await editTokenFile(tokenFile, (file) => {
    const kept = file.tokens?.filter((token) => token.name !== name)
    if (kept !== undefined && kept.length < file.tokens!.length) return { ...file, tokens: kept }
    const why = `it has no token of '${name}'; 'skerry token list' shows the names`
    throw skerryError('TOKEN_FILE_UNCHANGED', tokenFile, why)
  })
  const removed = tokens.filter((token) => token.name === name)
  const count = removed.length === 1 ? 'the token' : `${removed.length} tokens`
  writeErr(`Removed ${count} of '${name}' from ${tokenFile}.\n`)
  const places = removed.flatMap(({ place }) => place ?? [])
  const exposed = people
    .filter(({ at }) => at?.some((pattern) => places.some((place) => reaches(pattern, place))))
    .map((user) => user.name)
  if (exposed.length > 0)
    writeErr(`If its machine was stolen, give new passwords to: ${exposed.join(', ')}\n`)
}
