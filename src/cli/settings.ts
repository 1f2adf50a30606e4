import { basename } from 'node:path'
import { SkerryError } from '../core/errors.ts'
import { unknownOptionError } from '../core/removed.ts'
import {
  assertOneStorage,
  checkOptions,
  nestOptions,
  type Option,
} from '../server/options/option.ts'
import { toOptionName } from './option-name.ts'
import { flagOf, flags, serveOptions, type Settings, variableOf } from './options.ts'
import { readSettingsFile } from './settings-file.ts'

export type Flags = Readonly<Record<string, unknown>>

interface Source {
  readonly values: Flags
  /** Formats an option's name for error messages: as a flag, an environment variable or a config file field. */
  readonly label: (name: string) => string
}

const OTHER_VARIABLES = ['SKERRY_CONFIG', 'SKERRY_URL', 'SKERRY_TOKEN', 'SKERRY_TLS_CA']

/** The options that can be set by flag, environment variable or config file. */
const writable = Object.fromEntries(
  Object.entries<Option>(serveOptions).filter(([, { kind }]) => kind.schema),
)

const STORAGE = Object.keys(writable).filter((name) => writable[name]!.isStorage)

/**
 * Merges flags, environment and config file. A flag wins over a variable, and a variable over the file.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID naming the flag, variable or field
 */
export function resolveSettings({ config, ...given }: Flags, env: NodeJS.ProcessEnv): Settings {
  const file = config ?? env['SKERRY_CONFIG']
  const sources = [
    ...(typeof file === 'string' ? [fromFile(file)] : []),
    fromEnvironment(env),
    { values: parsed(given), label: flagOf },
  ]
  const settings: Record<string, unknown> = {}
  for (const source of sources) {
    const values = checked(source)
    assertOneStorage(writable, values, source.label)
    // A storage option replaces all storage options of weaker sources.
    if (STORAGE.some((name) => values[name])) for (const name of STORAGE) delete settings[name]
    Object.assign(settings, values)
  }
  return nestOptions(writable, settings, flagOf)
}

/** Validates the options from one source, such as a config file. */
function checked({ values, label }: Source): Flags {
  let current = ''
  try {
    return checkOptions(writable, values, (name) => (current = label(name)))
  } catch (error) {
    if (!(error instanceof SkerryError) || !error.code.startsWith('SKERRY_PATH_')) throw error
    const message = `option '${current}': ${error.message}`
    throw new SkerryError('SKERRY_OPTION_INVALID', error.status, message)
  }
}

function parsed(texts: Flags): Flags {
  const values = Object.entries(texts).map(([name, raw]): [string, unknown] => {
    const parse = flags.get(name)?.kind.parse ?? String
    const one = (part: unknown) => (typeof part === 'string' ? parse(part) : part)
    return [name, Array.isArray(raw) ? raw.map(one) : one(raw)]
  })
  return Object.fromEntries(values)
}

function fromEnvironment(env: NodeJS.ProcessEnv): Source {
  const texts: Record<string, unknown> = {}
  for (const [variable, raw] of Object.entries(env)) {
    if (!variable.startsWith('SKERRY_') || OTHER_VARIABLES.includes(variable)) continue
    const found = [...flags].find(([name]) => variableOf(name) === variable)
    if (found === undefined) throw unknownOptionError(toOptionName(variable), variable)
    const [name, { kind }] = found
    texts[name] = kind.repeats ? partsOf(raw) : raw
  }
  return { values: parsed(texts), label: variableOf }
}

/** Parses a list from an environment variable: `a,b`, or `["a","b"]` if an item contains a comma. */
function partsOf(text: string | undefined): unknown {
  if (text?.startsWith('[') !== true) return text?.split(',')
  try {
    return JSON.parse(text)
  } catch {
    // A path may begin with a bracket.
    return text.split(',')
  }
}

function fromFile(file: string): Source {
  const values = readSettingsFile('--config', file)
  // The schema is named for editors only.
  delete values['$schema']
  return { values, label: (name) => `${name} of ${basename(file)}` }
}
