import { format, resolveConfig } from 'prettier'
import { expect } from 'vitest'
import { commandOptions, flagOf, flags, serveOptions, variableOf } from '../../src/cli/options.ts'
import { defaultText, type Option } from '../../src/server/options/option.ts'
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
  const groups = new Set(options.map(([, { group }]) => group))
  const header = ['Flag and variable', 'In files and programs', 'Meaning', 'Default']
  return Array.from(groups, (heading) => {
    const rows = options.filter(([, { group }]) => group === heading).map(optionRow)
    return `## ${heading}\n\n${markdownTable(header, rows)}`
  }).join('\n')
}

function optionRow([name, option]: [string, Option]): string[] {
  const { placeholder = '', repeats, schema } = option.kind
  const flag = option.flag || name
  const written = `\`${`${flagOf(flag)} ${placeholder}`.trim()}\`${repeats ? ' …' : ''}`
  const only = name in commandOptions ? ' (files only)' : schema ? '' : ' (programs only)'
  return [
    flags.has(flag) ? `${written}<br>\`${variableOf(flag)}\`` : '',
    `\`${namesOf(name, option).join('`, `')}\`${only}`,
    option.text,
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
