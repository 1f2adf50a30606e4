import { nodeOptions } from '../assembly/options.ts'
import { oneOf, toggle, whole } from '../server/options/kinds.ts'
import { type Checked, group, type Option } from '../server/options/option.ts'

const output = group('General', {
  json: { kind: toggle, text: 'Print one line of JSON once the node serves.', default: false },
  logLevel: {
    kind: oneOf('<level>', ['fatal', 'error', 'warn', 'info', 'debug', 'trace', 'silent']),
    text: 'Detail of the log: `fatal`, `error`, `warn`, `info`, `debug`, `trace` or `silent`. On a terminal the log is in words, elsewhere and with `--json` it is in JSON.',
    default: 'info',
  },
})

const stop = group('Limits', {
  drainMs: {
    kind: whole('<ms>', 0, 300_000),
    text: 'How long the node serves on after SIGTERM, while `/readyz` answers 503. At most 5 minutes.',
    unset: '5000 in Kubernetes, else 0',
  },
})

const network = group('Replication', {
  useEnvProxy: {
    kind: toggle,
    text: 'Reach other nodes through the proxy that `HTTPS_PROXY` or `HTTP_PROXY` names. `NODE_USE_ENV_PROXY=1` does the same, also for programs. See [Through a web proxy](operate/proxies.md#through-a-web-proxy).',
    default: false,
  },
})

/** Options of `skerry serve` that `createServer` does not take. */
export const commandOptions = { ...output, ...stop, ...network }

export const serveOptions = { ...nodeOptions, ...commandOptions }

/** The options that flags, environment and config file have set. */
export type Settings = Checked<typeof serveOptions>

export const COMMON_GROUP = 'Common options'

const COMMON_NAMES: readonly (keyof typeof serveOptions)[] = [
  'data',
  'memory',
  'id',
  'host',
  'port',
  'app',
  'leader',
  'keys',
  'tokenFile',
  'peerTokenFile',
  'allowedOrigins',
  'history',
]

/** All options in the order of the help and the manual, which begin with those that most setups need. */
export const listedOptions: readonly (readonly [string, Option])[] = [
  ...COMMON_NAMES.map((name) => [name, { ...serveOptions[name], group: COMMON_GROUP }] as const),
  ...Object.entries<Option>(serveOptions).filter(([name]) =>
    COMMON_NAMES.every((common) => common !== name),
  ),
]

/** The options that have a flag and an environment variable, by flag name. */
export const flags: ReadonlyMap<string, Option> = new Map(
  listedOptions.flatMap(([name, option]) => {
    const { flag = name, kind } = option
    return flag !== false && kind.parse ? [[flag, option]] : []
  }),
)

export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

/** Derives the environment variable of an option: `maxClockDriftMs` → `SKERRY_MAX_CLOCK_DRIFT_MS`. */
export function variableOf(name: string): string {
  return `SKERRY_${name.replace(/[A-Z]/g, '_$&').toUpperCase()}`
}
