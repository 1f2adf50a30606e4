export const findErrors = {
  VALUE_TAKEN: {
    status: 409,
    message: (glob: string, member: string) =>
      `another entry of '${glob}' has this '${member}'; use another value, or change that entry first`,
  },
  INDEX_UNAVAILABLE: {
    status: 503,
    message: (glob: string, state: string) =>
      `unique members of '${glob}' can't be checked while its index is '${state}'; try again, and see the status of the node`,
  },
  SQL_FAILED: {
    status: 400,
    message: (why: string) =>
      `the statement failed: ${why}; give one SELECT on entries (path, created, updated, origin, data)`,
  },
} as const
