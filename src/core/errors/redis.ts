import { excerpt, naming } from './excerpt.ts'

export const redisErrors = {
  WRITE_UNCERTAIN: {
    status: 504,
    message: (why: string) =>
      `Redis did not say whether it took the write: ${excerpt(why)}; read what is there, then ` +
      'write again if need be',
  },
  WRITE_CONTENDED: {
    status: 503,
    message: (tries: number) =>
      `other servers changed the path ${tries} times in between, nothing was written; try again`,
  },
  REDIS_UNAVAILABLE: {
    status: 503,
    message: (why: string) =>
      `the Redis that keeps the store doesn't answer: ${excerpt(why)}; check its address and health`,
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
  REDIS_FULL: {
    status: 503,
    message: () =>
      'Redis is out of memory and takes only deletes; raise its maxmemory, or delete entries, which erases them on linked nodes too',
  },
  REDIS_NOT_DURABLE: {
    status: 500,
    message: (why: string) =>
      `Redis may lose what it acknowledged: ${excerpt(why)}; set appendonly yes, appendfsync always ` +
      "and maxmemory-policy noeviction, let it be asked, or accept it with durability 'relaxed'",
  },
  LEASE_LOST: {
    status: 503,
    message: () =>
      'another server of this node keeps its links now; try again at the one whose /readyz?leads answers 200',
  },
} as const
