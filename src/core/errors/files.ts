import { excerpt } from './excerpt.ts'

export const fileErrors = {
  FILE_NOT_HERE: {
    status: 503,
    message: (path: string, isLost = false) =>
      isLost
        ? `the file of '${excerpt(path)}' was lost on this node, and no linked node has sent it back; put it again`
        : `the file of '${excerpt(path)}' has not reached this node yet; try again later`,
  },
  FILE_UNKNOWN: {
    status: 404,
    message: (path: string) =>
      `'${excerpt(path)}' does not refer to this file; use the path of the entry that does`,
  },
  FILE_TOO_LARGE: {
    status: 413,
    message: (limit: number) =>
      `the file has more than ${limit} bytes; send a smaller one, or raise 'maxFileBytes'`,
  },
  FILES_FULL: {
    status: 507,
    message: () => 'the node has no disk space for this file; free some space, and upload it again',
  },
} as const
