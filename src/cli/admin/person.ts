import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { reaches } from '../../features/people/places.ts'
import { hashPassword, isPinHash } from '../../server/tokens/password.ts'
import type { PersonRecord, TokenFile } from '../../server/tokens/schema.ts'
import { table } from '../table.ts'
import { readPassword } from './password.ts'
import {
  assertThere,
  collect,
  editTokenFile,
  fileCommand,
  type FileFlags,
  readTokenFile,
} from './token-file.ts'

interface PersonFlags extends FileFlags {
  readonly role?: string[]
  readonly at?: string[]
  readonly passwordStdin?: true
}

const NAME = ['<name>', 'the name with which the person signs in'] as const
const ROLE = ['--role <name>', 'a role of the file; again for more', collect] as const
const AT = ['--at <place>', 'where the person signs in, such as north/*; again for more'] as const
const STDIN = ['--password-stdin', 'read the password from stdin, instead of asking'] as const

export function addPerson(program: Command): void {
  const person = program.command('person').description('manage the people of a token file')
  fileCommand(person, 'add', 'add a person; without --at, for the node that reads the file')
    .argument(...NAME)
    .requiredOption(...ROLE)
    .option(...AT, collect)
    .option(...STDIN)
    .action(add)
  fileCommand(person, 'password', "set a new password, which also ends the person's tokens")
    .argument(...NAME)
    .option(...STDIN)
    .action(setPassword)
  fileCommand(person, 'change', "replace a person's roles or places")
    .argument(...NAME)
    .option(...ROLE)
    .option(...AT, collect)
    .action(change)
  fileCommand(person, 'remove', 'remove a person')
    .argument(...NAME)
    .action(remove)
  fileCommand(person, 'list', 'list the people, with their roles and places')
    .option('--at <place>', 'only those whose password hashes the node at this place has')
    .action(list)
}

async function add(name: string, flags: PersonFlags): Promise<void> {
  const { tokenFile, role: roles = [], at } = flags
  const person = { name, roles, at, password: await newHash(flags) }
  await editTokenFile(tokenFile, (file) => ({ ...file, people: [...(file.people ?? []), person] }))
  const where = at ? `at ${at.join(', ')}` : 'only at the node that reads this file'
  process.stderr.write(`Added to ${tokenFile}. '${name}' can sign in ${where}.\n`)
}

async function setPassword(name: string, flags: PersonFlags): Promise<void> {
  const password = await newHash(flags)
  await edit(flags.tokenFile, name, (person) => [{ ...person, password }])
  process.stderr.write(`Changed in ${flags.tokenFile}.\n`)
}

async function change(name: string, { tokenFile, role: roles, at }: PersonFlags): Promise<void> {
  if (!(roles ?? at)) throw skerryError('OPTION_INVALID', 'name', name, 'give --role or --at')
  await edit(tokenFile, name, (person) => [
    { ...person, ...(roles && { roles }), ...(at && { at }) },
  ])
  process.stderr.write(`Changed in ${tokenFile}.\n`)
}

async function remove(name: string, { tokenFile }: FileFlags): Promise<void> {
  const { tokens = [] } = await edit(tokenFile, name, () => [])
  process.stderr.write(`Removed from ${tokenFile}. 'skerry status' names shops that lack this.\n`)
  if (tokens.some((token) => token.name === name))
    process.stderr.write(`'${name}' also has a token, which stays; see 'skerry token remove'.\n`)
}

async function list({ tokenFile, at: place }: FileFlags & { at?: string }): Promise<void> {
  const { people = [] } = await readTokenFile(tokenFile)
  const rows = people
    .filter(({ at }) => place === undefined || at?.some((pattern) => reaches(pattern, place)))
    .map(({ name, roles, at = ['here'], password }) => {
      return [name, roles.join(), at.join(), isPinHash(password) ? 'PIN' : 'password']
    })
  process.stdout.write(`${table([['NAME', 'ROLES', 'AT', 'HAS'], ...rows]).join('\n')}\n`)
}

async function newHash({ passwordStdin }: PersonFlags): Promise<string> {
  return hashPassword(await readPassword(passwordStdin === true))
}

/** Replaces a person by what `replace` returns. */
async function edit(
  tokenFile: string,
  name: string,
  replace: (person: PersonRecord) => PersonRecord[],
): Promise<TokenFile> {
  const { foldedName } = await import('../../server/tokens/token-file.ts')
  assertThere(tokenFile)
  return editTokenFile(tokenFile, (file) => {
    const { people = [] } = file
    const found = people.find((person) => foldedName(person.name) === foldedName(name))
    if (found === undefined) {
      const why = `it has no person '${name}'; 'skerry person list' shows the names`
      throw skerryError('TOKEN_FILE_UNCHANGED', tokenFile, why)
    }
    return { ...file, people: people.flatMap((each) => (each === found ? replace(each) : each)) }
  })
}
