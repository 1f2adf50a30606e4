/** The client's errors of files and the feed. They are separate, since it loads those parts on demand. */
export const transferErrors = {
  FILE_DAMAGED: {
    status: 422,
    message: (file: string) => `the bytes don't match the hash ${file}; upload the file again`,
  },
  FILE_UNREADABLE: {
    status: 400,
    message: (why: string) =>
      `the file can't be read, as when it changed after it was chosen (${why}); choose it again`,
  },
  TRANSFER_STALLED: {
    status: 503,
    message: (why: string) => `the transfer has stalled: ${why}; try again to resume`,
  },
} as const
