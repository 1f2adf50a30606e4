import { nodeOptions } from '../assembly/options.ts'
import { oneOf, text, toggle, whole } from '../server/options/kinds.ts'
import { type Checked, group, type Option } from '../server/options/option.ts'

const output = group('Basics', {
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

const redis = group('A store on Redis', {
  redis: {
    kind: text(
      '<url>',
      'redis://[user:password@]host:port[/database], redis+sentinel://… or redis+cluster://…; rediss for TLS',
    ),
    text: '[Redis or Valkey](features/redis.md#the-store) that keeps the data. Servers that share it are one node. Not together with `--data` or `--memory`.',
  },
  redisName: {
    kind: text('<name>', '1 to 200 of A-Z a-z 0-9 _ . : -', /^[A-Za-z0-9_.:-]{1,200}$/),
    text: 'Name of the store on that Redis.',
    needs: ['redis'],
    unset: '`default`',
  },
  redisDurability: {
    kind: oneOf('<kind>', ['full', 'relaxed']),
    text: '`relaxed` accepts a Redis that may lose acknowledged writes.',
    needs: ['redis'],
    unset: '`full`',
  },
})

/** Options of `skerry serve` that `createServer` does not take. */
export const commandOptions = { ...output, ...stop, ...redis }

export const serveOptions = { ...nodeOptions, ...commandOptions }

/** The options that flags, environment and config file have set. */
export type Settings = Checked<typeof serveOptions>

/** The options that have a flag and an environment variable, by flag name. */
export const flags: ReadonlyMap<string, Option> = new Map(
  Object.entries<Option>(serveOptions).flatMap(([name, option]) => {
    const { flag = name, kind } = option
    return flag !== false && kind.parse ? [[flag, option]] : []
  }),
)

export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

/** `maxClockDriftMs` → `SKERRY_MAX_CLOCK_DRIFT_MS`. */
export function variableOf(name: string): string {
  return `SKERRY_${name.replace(/[A-Z]/g, '_$&').toUpperCase()}`
}
