import { excerpt, quoted } from './excerpt.ts'

export const clusterErrors = {
  MEMBER_INVALID: {
    status: 400,
    message: (field: string, value: unknown, why: string) =>
      `${field} of a member can't be ${quoted(value)}: ${why}`,
  },
  MEMBER_UNKNOWN: {
    status: 404,
    message: (id: string) => `no member has the id '${excerpt(id)}'; join it first`,
  },
  WORK_KEY_INVALID: {
    status: 400,
    message: (key: unknown) => `${quoted(key)} can't be a key: give a well-formed string`,
  },
  DRAIN_IMPOSSIBLE: {
    status: 409,
    message: (id: string) =>
      `nobody can take over from '${excerpt(id)}'; join another member first, or let it leave`,
  },
  DRAIN_CANCELLED: {
    status: 409,
    message: (id: string) =>
      `'${excerpt(id)}' joined again during its drain, and takes work; keep it running, or run this again`,
  },
  CLUSTER_CLOSED: {
    status: 503,
    message: (why: string = 'is not started or already destroyed; call start() first') =>
      `the cluster ${why}`,
  },
  CLUSTER_MISMATCH: {
    status: 409,
    message: (what: string, theirs: unknown, ours: unknown) =>
      `${what} is ${String(theirs)} in the registry but ${String(ours)} here; give all processes ` +
      'of a cluster the same, or another name',
  },
  CLUSTER_CONTENDED: {
    status: 503,
    message: (attempts: number) =>
      `others changed the cluster ${attempts} times in between; try again`,
  },
  REGISTRY_UNAVAILABLE: {
    status: 503,
    message: (why: string) => `the registry doesn't answer: ${why}; check its address and health`,
  },
  REGISTRY_ROW_INVALID: {
    status: 500,
    message: (id: string, why: string) =>
      `the row of member '${excerpt(id)}' can't be read: ${why}; it is left alone, join it again`,
  },
  REGISTRY_TABLE_INVALID: {
    status: 500,
    message: (why: string) =>
      `the table of slots can't be read: ${excerpt(why)}; the leader deals all slots out anew`,
  },
  REGISTRY_EMPTIED: {
    status: 500,
    message: () =>
      'the registry has lost its data; members and the keys that workers hold are written back, ' +
      'checkpoints are lost; distribute all other keys again',
  },
  REGISTRY_EVICTS: {
    status: 500,
    message: (policy: string) =>
      `Redis may delete the registry when its memory is full: maxmemory-policy is '${policy}'; ` +
      'set it to noeviction',
  },
  REGISTRY_ELSEWHERE: {
    status: 409,
    message: (place: string) =>
      `this node keeps no registry for others; ask where it is kept: ${excerpt(place)}`,
  },
  REGISTRY_NOT_COPIED: {
    status: 409,
    message: (why: string) => `the registry was not copied: ${why}`,
  },
  REGISTRY_MOVED: {
    status: 409,
    message: (file: string) =>
      "this node's registry has moved to a database, so hosting it would run a second cluster; " +
      `give its new address as 'registry', or to go back, stop all members and delete ${file}`,
  },
  CLUSTER_JOINING: {
    status: 503,
    message: (reason: string) =>
      `this node has not joined its cluster yet, it goes on trying: ${excerpt(reason)}`,
  },
  JOB_FAILED: {
    status: 500,
    message: (key: string, why: string) =>
      `the job '${excerpt(key)}' failed and is started again: ${excerpt(why)}`,
  },
  JOB_OVERDUE: {
    status: 504,
    message: (ms: number) => `the job has not returned ${ms} ms after its signal was aborted`,
  },
  JOB_MOVED: {
    status: 409,
    message: (key: string) =>
      `this worker no longer owns '${excerpt(key)}'; nothing was written, end the job`,
  },
  CHECKPOINT_INVALID: {
    status: 400,
    message: (why: string) => `the value can't be a checkpoint: ${excerpt(why)}`,
  },
  EVENTS_OVERRUN: {
    status: 503,
    message: (limit: number) =>
      `more than ${limit} events were waiting to be read; read faster and look at members() anew`,
  },
  HANDOVER_OVERDUE: {
    status: 504,
    message: (id: string, ms: number) =>
      `'${excerpt(id)}' did not finish revoked work within ${ms} ms; its slots are handed over`,
  },
} as const
