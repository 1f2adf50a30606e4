import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { counted, sizeWords } from '../../core/fleet/format.ts'
import {
  type Account,
  type AccountPage,
  type Ban,
  DEFAULT_PAGE_ACCOUNTS,
  type Suspension,
  type Use,
} from '../../features/accounts/operator-api.ts'
import type { AccountView, DeletedAccount } from '../../features/accounts/server/operator.ts'
import { canAsk, confirm, YES_FLAG } from '../confirm.ts'
import { escapeLine, print, printData, writeErr } from '../output.ts'
import { addRemoteFlags, Remote, type RemoteFlags } from '../remote.ts'
import { table } from '../table.ts'
import {
  delimiterNamed,
  encodingNamed,
  list as names,
  quoteOption,
  TRIM_FLAG,
} from '../transfer/text-flags.ts'
import type { ImportFlags } from './account-import/import.ts'

type Found = AccountView | DeletedAccount

interface ListFlags extends RemoteFlags {
  readonly suspended?: true
  readonly heaviest?: true
  readonly page?: string
  readonly limit?: string
  readonly json?: true
}

/** Users choose their names and addresses, and a long one would widen all rows of a list. */
const MAX_LISTED = { name: 30, email: 50 }

export function addAccount(program: Command): void {
  const account = program.command('account').description('manage the accounts of a sign-up')
  const add = (usage: string, text: string) =>
    addRemoteFlags(account.command(usage)).description(text)
  add('list [words...]', 'list the accounts whose id, name or address has all words, newest first')
    .option('--suspended', 'only suspended and banned accounts')
    .option('--heaviest', 'only the writers of the day, with most bytes first')
    .option('--page <n>', 'the page, from 1')
    .option('--limit <n>', `at most so many on a page; by default ${DEFAULT_PAGE_ACCOUNTS}`)
    .option('--json', 'answer in JSON')
    .action(list)
  add('show <user>', 'show the account with this id or e-mail address, and its teams')
    .option('--json', 'answer in JSON')
    .action(show)
  add('suspend <user>', 'end the sessions of an account and refuse its sign-ins; deletes nothing')
    .option('--reason <text>', 'what the user is told at a sign-in')
    .option(...YES_FLAG)
    .action(suspend)
  add('resume <user>', 'let a suspended account sign in again').action(resume)
  add('delete <user>', 'delete the account with this id or e-mail address, as its user would')
    .option(...YES_FLAG)
    .action(remove)
  add('import <file>', 'import users with their password hashes and teams, from CSV or JSON')
    .option('--verified', 'take all addresses as verified, whatever the file says')
    .option('--ignore <fields>', 'leave out these fields, such as a status that bars nobody', names)
    .option('--firebase-config <file>', "a file with the hash_config of Firebase's console")
    .option('--delimiter <sign>', "of CSV: the field separator, such as ';' or tab", delimiterNamed)
    .addOption(quoteOption())
    .option(...TRIM_FLAG)
    .option('--encoding <name>', 'of a file that is not UTF-8, such as windows-1252', encodingNamed)
    .option('--dry-run', 'check the file and show what it would do, write nothing')
    .action(async (file: string, flags: ImportFlags) =>
      (await import('./account-import/import.ts')).importAccounts(file, flags),
    )
  add('restore-team <team>', 'recreate a team that was lost in a restore, under its old id')
    .requiredOption('--owner <user>', 'the id or e-mail address of its verified owner')
    .action(async (team: string, flags: RemoteFlags & { owner: string }) => {
      await post(flags, 'restore-team', { team, owner: flags.owner })
      await print(`Restored the team ${team}. ${flags.owner} owns it, and can invite the others.`)
    })
}

async function post<Answer>(flags: RemoteFlags, action: string, request: object): Promise<Answer> {
  const remote = new Remote(flags, { missing: (url) => skerryError('ACCOUNTS_ABSENT', url) })
  const body = JSON.stringify(request)
  return JSON.parse(await remote.text('POST', `/_skerry/accounts/${action}`, { body })) as Answer
}

async function list(words: string[], flags: ListFlags): Promise<void> {
  const page = wholeNumber('--page', flags.page ?? '1')
  const limit = wholeNumber('--limit', flags.limit ?? `${DEFAULT_PAGE_ACCOUNTS}`)
  const { suspended, heaviest } = flags
  const query = { search: words.join(' '), suspended, heaviest, page, limit }
  const answer = await post<AccountPage>(flags, 'list', query)
  if (flags.json) return printData(JSON.stringify(answer))
  const { accounts, total, countsUse } = answer
  if (heaviest && !countsUse)
    return writeErr('The node counts writes only with the option quota.\n')
  const rows = accounts.map((account) => [
    account.id,
    cellOf(account.name, MAX_LISTED.name),
    cellOf(account.email, MAX_LISTED.email),
    timeOf(account.createdMs),
    stateOf(account),
    ...(heaviest ? [useText(account.use!)] : []),
  ])
  const heads = ['ID', 'NAME', 'ADDRESS', 'CREATED', 'STATE', ...(heaviest ? ['WRITTEN'] : [])]
  if (rows.length > 0) for (const line of table([heads, ...rows])) await print(line)
  const pages = Math.max(1, Math.ceil(total / limit))
  const place = pages > 1 || page > 1 ? `, page ${page} of ${pages}` : ''
  const next = page < pages ? ` Add --page ${page + 1} for the next.` : ''
  writeErr(`${counted(total, 'account')}${place}.${next}\n`)
}

function wholeNumber(flag: string, text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text)
  throw skerryError('OPTION_INVALID', flag, text, 'use a whole number from 1')
}

/** Shortens a user's text, and replaces the marks that would reverse the rest of its row. */
function cellOf(text: string, maxLength: number): string {
  const characters = Array.from(text.replace(/\p{Bidi_Control}/gu, '\ufffd'))
  const shown =
    characters.length > maxLength ? [...characters.slice(0, maxLength - 1), '…'] : characters
  return shown.join('')
}

function stateOf({ suspension, ban, isGuest, emailVerified }: Account): string {
  const states = [suspension && 'suspended', ban && 'banned', isGuest && 'guest']
  return states.filter(Boolean).join(', ') || (emailVerified ? 'verified' : 'not verified')
}

async function show(user: string, flags: RemoteFlags & { json?: true }): Promise<void> {
  const found = await post<Found>(flags, 'show', { user })
  if (flags.json) return printData(JSON.stringify(found))
  if ('wasDeleted' in found) return print(`The account ${found.id} was deleted.`)
  const rows = [
    ['id', found.id],
    ['name', found.name],
    ['address', `${found.email} (${found.emailVerified ? 'verified' : 'not verified'})`],
    ...(found.suspension ? [['suspended', suspensionText(found.suspension)]] : []),
    ...(found.ban ? [['banned', banText(found.ban)]] : []),
    ...(found.use
      ? [['written', `${useText(found.use)}, since ${timeOf(found.use.sinceMs)}`]]
      : []),
    ...found.teams.map((team) => ['team', `${labelOf(team)}: ${team.roles.join(', ')}`]),
  ]
  for (const line of table(rows)) await print(line)
}

function suspensionText({ sinceMs, reason }: Suspension): string {
  return `since ${timeOf(sinceMs)}${reason ? `: ${reason}` : ''}`
}

function banText({ untilMs, reason }: Ban): string {
  const end = untilMs === undefined ? '' : ` until ${timeOf(untilMs)}`
  return `by the plugin admin${end}${reason ? `: ${reason}` : ''}`
}

function useText({ writes, bytes, fileBytes, limited }: Use): string {
  const delay = limited ? `, delayed by ${limited}` : ''
  return `${counted(writes, 'write')} of ${sizeWords(bytes)}, ${sizeWords(fileBytes)} of files${delay}`
}

function timeOf(milliseconds: number): string {
  return `${new Date(milliseconds).toISOString().slice(0, 16)}Z`
}

async function suspend(
  user: string,
  flags: RemoteFlags & { reason?: string; yes?: true },
): Promise<void> {
  if (canAsk(flags)) {
    const shown = await post<Found>(flags, 'show', { user })
    if ('isGuest' in shown)
      await confirm("A guest can't sign in again, even after resume. Suspend this one?")
  }
  const account = await post<Account>(flags, 'suspend', { user, reason: flags.reason })
  await print(`Suspended ${nameOf(account)}. Its sessions have ended, and its data stays.`)
}

async function resume(user: string, flags: RemoteFlags): Promise<void> {
  const account = await post<Account>(flags, 'resume', { user })
  await print(`Resumed ${nameOf(account)}. ${outlookOf(account)}`)
}

function outlookOf({ ban, isGuest }: Account): string {
  if (ban) return 'It is still banned by the plugin admin, so lift that ban in your app.'
  return isGuest ? "A guest can't sign in again." : 'Its user can sign in again.'
}

function nameOf({ id, email }: Account): string {
  return escapeLine(`the account ${id} of ${email}`)
}

async function remove(user: string, flags: RemoteFlags & { yes?: true }): Promise<void> {
  const shown = await post<Found>(flags, 'show', { user })
  if (!('wasDeleted' in shown) && canAsk(flags)) await confirm(`Delete ${lossOf(shown)}?`)
  // By id, since the address may have passed to another account meanwhile.
  const found = await post<Found>(flags, 'delete', { user: shown.id })
  if ('wasDeleted' in found) return print(`The account ${found.id} was already deleted.`)
  await print(`Deleted ${lossOf(found)}.`)
}

function lossOf({ id, email, teams }: AccountView): string {
  const ending = teams.filter((team) => team.endsWithUser).map(labelOf)
  const more = ending.length > 0 ? `, and with it these teams: ${ending.join(', ')}` : ''
  return escapeLine(`the account ${id} of ${email}${more}`)
}

function labelOf({ id, name }: { id: string; name: string }): string {
  return `${id} (${name})`
}
