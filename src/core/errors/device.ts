/** Errors of the client's offline mode. They are separate so that they load only with it. */
export const deviceErrors = {
  KEEP_FAILED: {
    status: 502,
    message: (glob: string) => `the node can't send '${glob}' of the option keep; see its log`,
  },
  KEEP_FORBIDDEN: {
    status: 403,
    message: (glob: string) =>
      `this user may read nothing of '${glob}'; grant access, or release the list`,
  },
  CLIENT_OUTBOX_FULL: {
    status: 507,
    message: (limit: number) =>
      `${limit} unsent or refused writes fill this device's outbox; connect, or dismiss the refused ones in sync.state`,
  },
  FILE_UNATTACHED: {
    status: 409,
    message: (path: string) =>
      `'${path}' was written without its file; upload it, or ask an operator`,
  },
  ERASE_INCOMPLETE: {
    status: 409,
    message: () =>
      "data stays on this device, since it includes another user's unsent writes or files; sync them first, or erase with that user's token",
  },
  ERASE_USER_UNKNOWN: {
    status: 409,
    message: () =>
      "no node has identified this token's user, so the data of their earlier tokens stays on this device; erase again while connected, or without a token",
  },
  STORAGE_ENCRYPTED: {
    status: 403,
    message: () => "this device's storage is encrypted; connect with the option encryption",
  },
  STORAGE_BLOCKED: {
    status: 503,
    message: (seconds: number) =>
      `the browser's storage has not answered for ${seconds} s, and reads and writes wait for it; close this site's other tabs, or restart the browser`,
  },
  COMPACTION_FAILED: {
    status: 507,
    message: (why: string) =>
      `the storage's file could not be compacted (${why}), so removed data may stay in it; free some space, and close other programs that have it open`,
  },
  RETRY_PENDING: {
    status: 409,
    message: () => 'a write is being retried; dismiss it if it is refused again',
  },
  WRITES_STRANDED: {
    status: 409,
    message: (count: number, storage: string) =>
      `unsent writes or files (${count}) wait in a storage that is named after another address; if they are this app's, connect with { offline: '${storage}' } to deliver them, and always name the storage, as in { offline: 'name' }`,
  },
} as const
