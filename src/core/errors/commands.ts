import { excerpt } from './excerpt.ts'

export const commandErrors = {
  NODE_UNREACHABLE: {
    status: 503,
    message: (url: string, why: string, toCheck?: string) =>
      toCheck
        ? `no connection to ${excerpt(url)}: ${why}; check ${toCheck}`
        : `no node answers at ${excerpt(url)}: ${why}; start one, or name another with --url`,
  },
  NODE_FOREIGN: {
    status: 502,
    message: (url: string, why: string) =>
      `the server at ${excerpt(url)} is not a Skerry node: ${why}; name a node with --url`,
  },
  NODE_LACKS: {
    status: 404,
    message: (url: string, part: 'cluster' | 'events', flag: string) =>
      `the node at ${excerpt(url)} ${part === 'cluster' ? 'is in no cluster' : 'keeps no events'}; ` +
      `start it with ${flag}, or name another with --url`,
  },
  CONSUMERS_ABSENT: {
    status: 404,
    message: (url: string) =>
      `the node at ${excerpt(url)} keeps no events; name another with --url, or start it with --replication-factor`,
  },
  ACCOUNTS_ABSENT: {
    status: 404,
    message: (url: string) =>
      `the node at ${excerpt(url)} has no accounts, since it does not call addAccounts; name another with --url, or use 'skerry person' for the users of a token file`,
  },
  ACCOUNT_NOT_FOUND: {
    status: 404,
    message: (user: string) =>
      `no account has the id or address '${excerpt(user)}'; check it, or have its user sign up again`,
  },
  TEAM_NOT_RESTORED: {
    status: 409,
    message: (team: string, why: string) => `the team '${excerpt(team)}' is not restored: ${why}`,
  },
  IMPORT_STOPPED: {
    status: 409,
    message: (why: string) => `the node imports no more accounts, since ${why}`,
  },
  WITHHELD_UNKNOWN: {
    status: 404,
    message: (chosen: string, from?: string) =>
      `nothing that is withheld${from === undefined ? '' : ` of ${from}`} matches ` +
      `${excerpt(chosen)}; see what there is with 'skerry withheld'`,
  },
  IMPORT_INVALID: {
    status: 400,
    message: (line: number, why: string) =>
      `line ${line} of the request can't be imported: ${excerpt(why)}; nothing of the request was imported`,
  },
  IMPORT_WOULD_ERASE: {
    status: 409,
    message: (count: number, first: string) =>
      `${count} left out, such as '${excerpt(first)}': the file lacks the record of patches and additions, and would erase those of this node; export again from an upgraded node, and don't edit the lines`,
  },
  IMPORT_BEFORE_RECOVERY: {
    status: 409,
    message: (path: string, peers: string) =>
      `this node may have lost '${excerpt(path)}' in a restore, and creating it would overwrite the entry at ${peers}; nothing was written. Wait for the link, and run 'skerry recover --from NODE' if 'skerry status' says so. If a node is gone for good, run 'skerry forget NODE'. Until then, import only the records that have an entry`,
  },
  IMPORT_UNORDERED: {
    status: 409,
    message: () =>
      'this node has not merged the preceding lines, so it merged none of these; send one request after the other',
  },
  BACKUP_INVALID: {
    status: 400,
    message: (why: string) => `this backup can't be used: ${why}; nothing was restored from it`,
  },
  BACKUP_LOCKED: {
    status: 403,
    message: (why: string, recipients: readonly string[], advice?: string) =>
      `this backup is encrypted, and ${why}; nothing was restored. ${advice ? `${advice}. Its recipients are` : 'Run skerry restore with --identity and the key file of'} ${recipients.join(advice ? ', ' : ' or ')}`,
  },
  BACKUP_FAILED: {
    status: 500,
    message: (dir: string, why: string) =>
      `the backup to '${dir}' has failed: ${why}; fix that, and run it again`,
  },
  BACKUP_INCOMPLETE: {
    status: 500,
    message: (dir: string, gaps: string) =>
      `the backup in '${dir}' lacks ${gaps}; the rest can be restored. Keep the older backups, and see skerry status or skerry check`,
  },
  BACKUP_OF_EMPTY_START: {
    status: 409,
    message: (advice: string) =>
      `this backup is of a node that started without its data, so it may be nearly empty; nothing was restored. ${advice}. To restore this one all the same, add --force`,
  },
  EMPTY_START: {
    status: 500,
    message: (backup: string, toStartEmpty: string) =>
      `this node would start empty, but it has backups, such as '${backup}'; mount its disk and check the options 'data' and 'postgres', or run skerry restore. To start empty on purpose, ${toStartEmpty}`,
  },
  EMPTY_START_UNCHECKED: {
    status: 500,
    message: (why: string, to: string) =>
      `this node would start empty, and can't tell whether it has a backup: ${why}. Fix that. If the node had data before, mount its disk, or run skerry restore ${to}`,
  },
  BUCKET_FAILED: {
    status: 502,
    message: (to: string, why: string) => `${to} can't be used: ${why}`,
  },
  BACKUP_RIVALS: {
    status: 409,
    message: (runs: string) =>
      `several nodes, or copies of one, have written to this backup; nothing was restored. Add --run with the id of the right one: ${runs}`,
  },
  BACKUP_RUN_FAILED: {
    status: 500,
    message: (why: string) => `the node's backup has failed: ${why}; fix that, and run it again`,
  },
  BACKUP_UNSCHEDULED: {
    status: 409,
    message: (advice: string) => `this node takes no backups on request: ${advice}`,
  },
  BACKUP_ELSEWHERE: {
    status: 409,
    message: (dir: string) =>
      `this node does not keep its data in '${excerpt(dir)}'; name the one that does with --url`,
  },
  FILE_FAILED: {
    status: 500,
    message: (file: string, why: string) => `'${file}' can't be read or written: ${why}`,
  },
  FILE_INVALID: {
    status: 400,
    message: (file: string, line: number, why: string, firstLines?: string) =>
      `line ${line} of '${file}' can't be imported: ${why}; nothing was written` +
      (firstLines === undefined ? '' : `. The file begins with ${firstLines}`),
  },
  DIR_NOT_EMPTY: {
    status: 409,
    message: (dir: string) => `'${dir}' is not empty; use an empty or new directory`,
  },
  BENCH_FAILED: {
    status: 500,
    message: (why: string) => `the measurement was not finished: ${excerpt(why)}`,
  },
  DEMO_FAILED: {
    status: 500,
    message: (why: string) => `the demo did not show what it should: ${why}`,
  },
  NOT_CONFIRMED: {
    status: 400,
    message: (why: string) => `nothing was written, since ${why}`,
  },
} as const
