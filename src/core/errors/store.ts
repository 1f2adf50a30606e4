import { excerpt } from './excerpt.ts'

export const storeErrors = {
  CODEC_INVALID: {
    status: 400,
    message: (why: string) => `the bytes can't be decoded: ${why}`,
  },
  DATA_DIR_IN_USE: {
    status: 500,
    message: (dir: string) =>
      `the data directory '${dir}' is in use by another process; stop it or choose another one`,
  },
  DATA_DIR_UNREADABLE: {
    status: 500,
    message: (dir: string, why: string) =>
      `the data directory '${dir}' can't be opened: ${why}; nothing in it was changed`,
  },
  DATA_DIR_UNWRITABLE: {
    status: 500,
    message: (dir: string, why: string) =>
      `the disk of the data directory '${dir}' is not writable: ${why}; free some space or repair the disk, and start again`,
  },
  DATA_DIR_DAMAGED: {
    status: 500,
    message: (dir: string, why: string) =>
      `the data directory '${dir}' is damaged: ${why}; nothing in it was changed; ` +
      'restore a backup, or move it away and let the node fetch its data from its peers',
  },
  DATA_DIR_NEWER: {
    status: 500,
    message: (found: number, known: number) =>
      `the data was written in format ${found} by a newer version, and this version supports up to format ${known}; ` +
      'nothing was changed, so upgrade Skerry and start again',
  },
  STORE_CLOSED: {
    status: 503,
    message: () => 'the store is closed; the node is stopping',
  },
  STORE_BUSY: {
    status: 503,
    message: () => 'too many writes are waiting for the disk; try again later',
  },
  ENTRY_DAMAGED: {
    status: 503,
    message: (path: string) =>
      `the entry '${excerpt(path)}' is damaged on this disk; try again if a peer has a copy, or else write it again or restore a backup`,
  },
  STORE_UNREADABLE: {
    status: 503,
    message: (why: string) =>
      `the disk can't be read: ${why}; the node repairs what it can, so try again, and check 'skerry status'`,
  },
  STORE_FAILED: {
    status: 503,
    message: (why: string) =>
      `the disk is not writable: ${why}; reads still work, and writes resume once it is repaired`,
  },
  STORE_LOCKED: {
    status: 503,
    message: () =>
      'another program has locked the database; end its transaction or close it, and try again',
  },
  STORE_FULL: {
    status: 503,
    message: (why: string) =>
      `the disk is full: ${why}; free some space, and writes resume automatically. Deleting entries erases them on linked nodes too; --evict removes pushed entries only here`,
  },
  WRITE_UNSETTLED: {
    status: 503,
    message: (why: string) =>
      `the disk failed during the write, which may or may not have taken effect: ${why}; read the entry before you retry`,
  },
  WRITE_FAILED: {
    status: 500,
    message: (why: string) => `the write did not reach the disk and did not take effect: ${why}`,
  },
} as const
