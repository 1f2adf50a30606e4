import { Command } from 'commander'
import { format, resolveConfig } from 'prettier'
import { expect } from 'vitest'
import { addCommands } from '../../src/cli/commands.ts'
import {
  commandOptions,
  flagOf,
  flags,
  listedOptions,
  serveOptions,
  variableOf,
} from '../../src/cli/options.ts'
import { operations as dashboard } from '../../src/features/dashboard/server/operations.ts'
import { openapiPath } from '../../src/server/openapi/document.ts'
import { operations as backup } from '../../src/features/backup/plugin.ts'
import { operations as history } from '../../src/features/history/plugin.ts'
import { operations as operator } from '../../src/server/operator/plugin.ts'
import { operations as transfer } from '../../src/features/transfer/plugin.ts'
import { operations } from '../../src/server/openapi/operations.ts'
import { defaultText, type Option } from '../../src/server/options/option.ts'
import { operations as accounts } from '../../src/features/accounts/server/operator-routes.ts'
import { operations as files } from '../../src/features/files/server/routes.ts'
import { operations as users } from '../../src/features/users/server/route.ts'
import { operations as rollouts } from '../../src/features/rollouts/server/feature.ts'
import { operations as tasks } from '../../src/features/tasks/server/routes.ts'
import { operations as webhooks } from '../../src/features/webhooks/server/routes.ts'
import { read, root } from './sources.ts'

const MARK = '<!-- The rest of this page is written by `npm run docs`. -->'

/** Compares a file with `text`, or writes it under `npm run docs`. A page keeps its introduction. */
export async function expectGenerated(path: string, text: string): Promise<void> {
  const filepath = `${root}${path}`
  const whole = path.endsWith('.md') ? `${read(path).split(MARK)[0]}${MARK}\n\n${text}` : text
  const formatted = await format(whole, { ...(await resolveConfig(filepath)), filepath })
  await expect(formatted, `${path} is outdated: npm run docs`).toMatchFileSnapshot(filepath)
}

export function markdownTable(header: string[], rows: string[][]): string {
  const line = (cells: string[]) =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |\n`
  return [header, header.map(() => '---'), ...rows].map(line).join('')
}

const options = Object.entries<Option>(serveOptions)
const namesOf = (name: string, { flag }: Option) => (flag ? [name, flag] : [name])

export function optionsPage(): string {
  const groups = new Set(listedOptions.map(([, { group }]) => group))
  const header = ['Flag and variable', 'In files and programs', 'Meaning', 'Default']
  return Array.from(groups, (heading) => {
    const rows = listedOptions.filter(([, { group }]) => group === heading).map(optionRow)
    return `## ${heading}\n\n${markdownTable(header, rows)}`
  }).join('\n')
}

function optionRow([name, option]: readonly [string, Option]): string[] {
  const { placeholder = '', repeats, schema } = option.kind
  const flag = option.flag || name
  const written = `\`${`${flagOf(flag)} ${placeholder}`.trim()}\`${repeats ? ' …' : ''}`
  const only = name in commandOptions ? ' (files only)' : schema ? '' : ' (programs only)'
  return [
    flags.has(flag) ? `${written}<br>\`${variableOf(flag)}\`` : '',
    `\`${namesOf(name, option).join('`, `')}\`${only}`,
    // Links in the table start at docs/, where the schema lies.
    option.text.replaceAll('](', '](../'),
    defaultText(option),
  ]
}

export function configSchema() {
  const properties: Record<string, object> = { $schema: { type: 'string' } }
  for (const [name, option] of options) {
    const { schema, repeats } = option.kind
    for (const written of schema ? namesOf(name, option) : []) {
      const takesOne = repeats && flags.has(written)
      const type = takesOne ? { anyOf: [{ type: 'string' }, schema] } : schema
      properties[written] = { description: option.text, default: option.default, ...type }
    }
  }
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Configuration of skerry serve',
    type: 'object',
    additionalProperties: false,
    properties,
  }
}

const code = (text: string) => `\`${text}\``
const escaped = (text: string) => text.replaceAll(/[*<]/g, '\\$&')

export function routesPage(): string {
  const routes = Object.entries({
    ...operations,
    ...history,
    ...operator,
    ...transfer,
    ...backup,
    ...dashboard,
    ...rollouts,
    ...files,
    ...users,
    ...accounts,
    ...webhooks,
    ...tasks,
  })
  const rows = routes.map(([route, { summary, query, answers, errors }]) => [
    code(openapiPath(route)),
    summary,
    (query ?? []).map(code).join(', '),
    ownStatuses(route, [...Object.keys(answers).map(Number), ...(errors ?? [])]).join(', '),
  ])
  return markdownTable(['Route', 'Does', 'Query', 'Status'], rows)
}

/** Leaves out the statuses of a slow, large or unreadable body, which the page names once. */
function ownStatuses(route: string, statuses: number[]): number[] {
  const ofBody = /^(POST|PATCH) /.test(route) ? [408, 413, 415] : []
  return [...new Set(statuses)].filter((status) => !ofBody.includes(status))
}

export async function commandsPage(): Promise<string> {
  const program = new Command('skerry')
  await addCommands(program, '', undefined)
  const commands = commandsBelow(program)
  const rows = flagRows(commands.filter((command) => command.name() !== 'serve'))
  const list = commands.map((command) => commandItem(command, rows))
  const names = commands.map(nameOf)
  const shared = rows.filter(([, users = '']) => !names.includes(users))
  const table = markdownTable(['Flag', 'Of', 'Meaning'], shared)
  return ['## All commands\n', list.join(''), '## Flags of several commands\n', table].join('\n')
}

/** Makes a list item of a command, with the flags that only it takes. */
function commandItem(command: Command, rows: string[][]): string {
  const name = nameOf(command)
  const usage = `${name} ${command.usage().replace('[options]', '').trim()}`.trim()
  const own = rows.filter(([, users]) => users === name)
  const items = own.map(([flag = '', , meaning = '']) => `  - ${flag}: ${meaning}\n`)
  return `- **${code(usage)}**: ${escaped(command.description())}\n${items.join('')}`
}

/** Lists the commands that the help shows, with each group replaced by its members. */
function commandsBelow(parent: Command): Command[] {
  const visible = parent.createHelp().visibleCommands(parent)
  return visible
    .filter((command) => command.name() !== 'help')
    .flatMap((command) => (command.commands.length > 0 ? commandsBelow(command) : [command]))
}

function nameOf(command: Command): string {
  return command.parent?.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name()
}

/** Lists each flag once, with the commands that take it. */
function flagRows(commands: Command[]): string[][] {
  const uses = new Map<string, { row: string[]; names: string[] }>()
  for (const command of commands) {
    for (const flag of command.options.filter(({ hidden }) => !hidden)) {
      const row = [code(flag.flags), escaped(command.createHelp().optionDescription(flag))]
      const names = [...(uses.get(row.join())?.names ?? []), nameOf(command)]
      uses.set(row.join(), { row, names })
    }
  }
  const all = commands.map(nameOf)
  const asking = commands.filter(({ options }) => options.some(({ long }) => long === '--url'))
  const groups = new Map([['all that ask a node', asking.map(nameOf)]])
  for (const name of all.filter((each) => each.includes(' '))) {
    const group = `${name.split(' ')[0]} …`
    groups.set(group, [...(groups.get(group) ?? []), name])
  }
  return Array.from(uses.values(), ({ row: [flag = '', meaning = ''], names }) => {
    for (const [group, members] of groups) {
      if (members.length > 1 && members.every((name) => names.includes(name)))
        names = [...names.filter((name) => !members.includes(name)), group]
    }
    return [flag, names.join(', '), meaning]
  })
}
