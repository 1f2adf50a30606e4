import { type SkerryError, skerryError } from './errors.ts'

const MOVE_OFF_REDIS =
  "Redis no longer keeps a node's data; stop its servers, run 'skerry restore redis://… --data DIR', and start with '--data DIR', as docs/features/redis.md describes"

/** The upgrade step for each removed option, by the name that programs use. */
const STEPS = {
  redis: MOVE_OFF_REDIS,
  redisName: MOVE_OFF_REDIS,
  redisDurability: MOVE_OFF_REDIS,
  'registry list':
    'nodes no longer keep a registry together; name one node, PostgreSQL or Redis, after the steps for keepers in docs/operate/upgrading.md',
  strict: 'leave it out; the calls that docs/reference/mistakes.md lists are always refused',
} as const

export type Removed = keyof typeof STEPS

/** @param label the option as the user wrote it, such as a flag or an environment variable */
export function removedError(name: Removed, label: string = name): SkerryError {
  return skerryError('OPTION_REMOVED', label, STEPS[name])
}

export function isRemoved(name: string): name is Removed {
  return Object.hasOwn(STEPS, name)
}

/** Returns the error for an option that does not exist, with the upgrade step if it was removed. */
export function unknownOptionError(name: string, label = name): SkerryError {
  return isRemoved(name) ? removedError(name, label) : skerryError('OPTION_UNKNOWN', label)
}
