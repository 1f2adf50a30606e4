/** The rows of the table of errors of unique members, and of reports. */
export const findErrors = {
  SQL_FAILED: {
    status: 400,
    message: (why: string) =>
      `the statement failed: ${why}; give one SELECT on entries (path, created, updated, origin, data)`,
  },
} as const
