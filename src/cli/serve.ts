import { type Command, Option as Flag } from 'commander'
import { messageOf, skerryErrorFrom } from '../core/errors.ts'
import { defaultText, type Option } from '../server/options/option.ts'
import { flagOf, flags } from './options.ts'
import { type Flags, resolveSettings } from './settings.ts'

export function addServe(program: Command): void {
  const command = program
    .command('serve')
    .description('run a node')
    .addHelpOption(new Flag('-h, --help', 'List all options').helpGroup('Basics:'))
  for (const [name, option] of flags) command.addOption(flagFor(name, option))
  const about = 'JSON file with options by name, as in docs/config.schema.json'
  command.addOption(new Flag('--config <file>', about).helpGroup('Basics:'))
  command.action(async (given: Flags) => {
    const settings = resolveSettings(given, process.env)
    await assertUnserved(given['config'] ?? process.env['SKERRY_CONFIG'], settings.app)
    const { serve } = await import('./serve/service.ts')
    await serve(settings)
  })
}

function flagFor(name: string, option: Option): Flag {
  const { placeholder = '', repeats } = option.kind
  const flag = new Flag(`${flagOf(name)} ${placeholder}`.trim(), helpOf(option))
  if (repeats) flag.argParser((text, before: string[] = []) => [...before, text])
  return flag.helpGroup(`${option.group}:`)
}

/** Shortens the text of an option to its first sentence and its default, without Markdown. */
function helpOf(option: Option): string {
  const [sentence] = option.text.split(/\.(?: |$)/)
  const again = option.kind.repeats ? '; again for more' : ''
  const unset = defaultText(option)
  const note = unset === 'none' || unset === 'off' ? '' : ` (default: ${unset})`
  return `${sentence}${again}${note}`.replace(/\[([^\]]+)\]\([^)]+\)/g, '$1').replaceAll('`', '')
}

/** Refuses a config file in the folder of the app, since it may hold the password of Redis. */
async function assertUnserved(config: unknown, app: string | undefined): Promise<void> {
  if (typeof config !== 'string' || app === undefined) return
  const { assertOutside } = await import('../server/app/folder.ts')
  await assertOutside(app, config).catch((error: unknown) => {
    throw skerryErrorFrom(error, 'OPTION_INVALID', 'app', app, messageOf(error))
  })
}
