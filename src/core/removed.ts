import { type SkerryError, skerryError } from './errors.ts'

const MOVE_OFF_REDIS =
  "Redis no longer keeps a node's data; stop its servers, run 'skerry restore redis://… --data DIR', and start with '--data DIR', as docs/features/redis.md describes"

/** The upgrade step for each removed option, by the name that programs use. A flag of a command has its own row. */
const STEPS = {
  redis: MOVE_OFF_REDIS,
  redisName: MOVE_OFF_REDIS,
  redisDurability: MOVE_OFF_REDIS,
  'registry list':
    'nodes no longer keep a registry together; name one node, PostgreSQL or Redis, after the steps for keepers in docs/operate/upgrading.md',
  allowUnboundSignatures: 'upgrade the nodes that run 0.1.0, and leave it out',
  'skerry person --upgrade-file': 'upgrade each node that reads the token file, and leave it out',
  'skerry backup --for': 'leave it out; to go back to 0.1.0, take that backup with 0.8.0',
  'strict: false':
    'leave it out, and correct the calls that docs/reference/mistakes.md lists; they are always refused',
  'limit.order': "write keep: 'newest' for 'desc', or keep: 'oldest' for 'asc'",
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
