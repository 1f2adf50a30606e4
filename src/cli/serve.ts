import { type Command, Option as Flag } from 'commander'
import { plugins } from '../assembly/plugins.ts'
import { defaultText, type Option } from '../server/options/option.ts'
import { parseRegistry } from './cluster/registry-flag.ts'
import { COMMON_GROUP, flagOf, flags } from './options.ts'
import type { Flags } from './settings.ts'

export function addServe(program: Command): void {
  const command = program
    .command('serve')
    .description('run a node')
    .addHelpOption(new Flag('-h, --help', 'List all options').helpGroup(`${COMMON_GROUP}:`))
  for (const [name, option] of flags) {
    command.addOption(flagFor(name, option))
    if (option.negation === undefined) continue
    const negated = new Flag(flagOf(name).replace('--', '--no-'), option.negation)
    command.addOption(negated.helpGroup(`${option.group}:`))
  }
  const about = 'JSON file with options by name, as in docs/config.schema.json'
  command.addOption(new Flag('--config <file>', about).helpGroup(`${COMMON_GROUP}:`))
  command.action(async (given: Flags) => {
    const { resolveSettings } = await import('./settings.ts')
    const settings = resolveSettings(given, process.env)
    const file = given['config'] ?? process.env['SKERRY_CONFIG']
    if (typeof file === 'string') {
      for (const plugin of plugins) await plugin.checkConfigFile?.(file, settings)
    }
    const { serve } = await import('./serve/service.ts')
    await serve(settings)
  })
}

function flagFor(name: string, option: Option): Flag {
  const { placeholder = '', repeats } = option.kind
  const flag = new Flag(`${flagOf(name)} ${placeholder}`.trim(), helpOf(option))
  if (repeats) flag.argParser((text, before: string[] = []) => [...before, text])
  if (name === 'registry') flag.argParser(parseRegistry)
  return flag.helpGroup(`${option.group}:`)
}

/** Builds an option's command-line help: the first sentence of its description and its default, as plain text. */
function helpOf(option: Option): string {
  const [sentence] = option.text.split(/\.(?: |$)/)
  const again = option.kind.repeats ? '; again for more' : ''
  const unset = defaultText(option)
  const note = unset === 'none' || unset === 'off' ? '' : ` (default: ${unset})`
  return `${sentence}${again}${note}`.replace(/\[([^\]]+)\]\([^)]+\)/g, '$1').replaceAll('`', '')
}
