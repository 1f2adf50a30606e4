import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { consumerRows, type KnownConsumers } from '../../core/fleet/consumers.ts'
import { counted } from '../../core/fleet/format.ts'
import type { DeadLetter, Settlement } from '../../events/consumers/dead-letter-queue.ts'
import { canAsk, confirm, YES_FLAG } from '../confirm.ts'
import { print, printData } from '../output.ts'
import { Remote, type RemoteFlags, withQuery } from '../remote.ts'
import { table } from '../table.ts'

interface Flags extends RemoteFlags {
  readonly json?: true
  readonly yes?: true
}

const ROUTE = '/_skerry/consumers'

export function addConsumers(add: (usage: string, description: string) => Command): void {
  add('consumers', 'list the consumers on all members').action(list)
  add('reset <name>', 'let a consumer with a URL continue from another time')
    .requiredOption('--from <time>', 'start, now, an event key, or a time in the past')
    .option(...YES_FLAG)
    .action(reset)
  add('dead-letters <name>', 'list the open dead letters of a consumer').action(deadLetters)
  add('replay <name> [key]', 'deliver one dead letter again, or all').action(
    (name: string, key: string | undefined, flags: Flags) => settle('replay', name, key, flags),
  )
  add('discard <name> [key]', 'give up one dead letter, or all')
    .option(...YES_FLAG)
    .action(discard)
  add('forget <name>', 'delete the progress and dead letters of a stopped consumer')
    .option(...YES_FLAG)
    .action(forget)
}

async function list(flags: Flags): Promise<void> {
  const text = await remoteOf(flags).text('GET', ROUTE)
  if (flags.json) return printData(text)
  const known = JSON.parse(text) as KnownConsumers & { id: string }
  const rows = consumerRows(known.id, known).map((row) => {
    const { name, node, state, share = '-', lag, deadLetters = '-', lastFailure = '-' } = row
    return [name, node, state, share, lag, deadLetters, lastFailure]
  })
  if (rows.length === 0) return print('No member that answers has a consumer.')
  const heads = ['name', 'node', 'state', 'share', 'lag', 'dead letters', 'last failure']
  for (const line of table([heads, ...rows])) await print(line)
}

async function reset(name: string, flags: Flags & { readonly from: string }): Promise<void> {
  if (canAsk(flags))
    await confirm(
      `Let '${name}' send all events from ${flags.from} on, also those that it has sent, and skip earlier ones that wait?`,
    )
  const text = await post(flags, { name, action: 'reset', from: flags.from })
  if (flags.json) return printData(text)
  const { run, from } = JSON.parse(text) as { run: number; from: string }
  await print(`The consumer '${name}' continues from ${from || 'the oldest event'}, as run ${run}.`)
}

async function deadLetters(name: string, flags: Flags): Promise<void> {
  const target = withQuery(`${ROUTE}/dead-letters`, { name })
  const text = await remoteOf(flags).text('GET', target, { unhurried: true })
  if (flags.json) return printData(text)
  await printLetters((JSON.parse(text) as { deadLetters: DeadLetter[] }).deadLetters)
}

async function discard(name: string, key: string | undefined, flags: Flags): Promise<void> {
  if (key === undefined && canAsk(flags)) await confirm(`Give up all dead letters of '${name}'?`)
  await settle('discard', name, key, flags)
}

async function settle(
  action: 'replay' | 'discard',
  name: string,
  key: string | undefined,
  flags: Flags,
): Promise<void> {
  const text = await post(flags, { name, action, key })
  const { settled, left } = JSON.parse(text) as Settlement
  if (flags.json) await printData(text)
  else {
    await print(
      `${action === 'replay' ? 'Replayed' : 'Discarded'} ${counted(settled, 'dead letter')}.`,
    )
    await printLetters(left)
  }
  if (left.length > 0) throw skerryError('EVENTS_REPLAY_INCOMPLETE', left.length)
}

async function forget(name: string, flags: Flags): Promise<void> {
  if (canAsk(flags)) await confirm(`Delete the progress and the dead letters of '${name}'?`)
  const text = await post(flags, { name, action: 'forget' })
  if (flags.json) return printData(text)
  const { forgotten } = JSON.parse(text) as { forgotten: boolean }
  await print(
    forgotten ? `Forgot the consumer '${name}'.` : `This node has no progress of '${name}'.`,
  )
}

function remoteOf(flags: Flags): Remote {
  return new Remote(flags, { missing: (url) => skerryError('CONSUMERS_ABSENT', url) })
}

function post(flags: Flags, request: object): Promise<string> {
  return remoteOf(flags).text('POST', ROUTE, { body: JSON.stringify(request), unhurried: true })
}

async function printLetters(letters: readonly DeadLetter[]): Promise<void> {
  for (const line of table(letters.map(({ key, why }) => [key, why]))) await print(line)
}
