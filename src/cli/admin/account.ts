import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import type { AccountView, DeletedAccount } from '../../features/accounts/server/operator.ts'
import { canAsk, confirm, YES_FLAG } from '../confirm.ts'
import { escapeLine, print, printData } from '../output.ts'
import { addRemoteFlags, Remote, type RemoteFlags } from '../remote.ts'
import { table } from '../table.ts'

type Found = AccountView | DeletedAccount

export function addAccount(program: Command): void {
  const account = program.command('account').description('manage the accounts of a sign-up')
  const add = (usage: string, text: string) =>
    addRemoteFlags(account.command(usage)).description(text)
  add('show <user>', 'show the account with this id or e-mail address, and its teams')
    .option('--json', 'answer in JSON')
    .action(show)
  add('delete <user>', 'delete the account with this id or e-mail address, as its user would')
    .option(...YES_FLAG)
    .action(remove)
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

async function show(user: string, flags: RemoteFlags & { json?: true }): Promise<void> {
  const found = await post<Found>(flags, 'show', { user })
  if (flags.json) return printData(JSON.stringify(found))
  if ('wasDeleted' in found) return print(`The account ${found.id} was deleted.`)
  const rows = [
    ['id', found.id],
    ['name', found.name],
    ['address', `${found.email} (${found.emailVerified ? 'verified' : 'not verified'})`],
    ...found.teams.map((team) => ['team', `${labelOf(team)}: ${team.roles.join(', ')}`]),
  ]
  for (const line of table(rows)) await print(line)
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
