import { excerpt, naming } from './excerpt.ts'

export const redisErrors = {
  REDIS_UNAVAILABLE: {
    status: 503,
    message: (why: string) =>
      `the store on Redis can't be read: ${excerpt(why)}; check the address, and the permissions of its user`,
  },
  REDIS_STORE_UNKNOWN: {
    status: 404,
    message: (store: string, others: readonly string[]) =>
      `this database of Redis has no store with ${excerpt(store)}; ` +
      (others.length === 0
        ? 'it has none at all, so check the address and its database number'
        : `it has these: ${naming(others)}`),
  },
  REDIS_STORE_IN_USE: {
    status: 409,
    message: () =>
      'a server still uses this store on Redis, so nothing was copied; stop all its servers, and try again. ' +
      'If the machine of one has vanished, Redis takes some minutes to notice',
  },
  REDIS_STORE_DAMAGED: {
    status: 500,
    message: (why: string) =>
      `Redis has lost or evicted a part of the store: ${excerpt(why)}; nothing was copied, so load a dump from before that`,
  },
} as const
