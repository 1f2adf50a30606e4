/** Errors of presence. They are separate so that they load only with it. */
export const presenceErrors = {
  PRESENCE_FILTERED: {
    status: 403,
    message: (pattern: string) =>
      `'${pattern}' has a filter or schema, which can't check presence; use a path without one, or a filter with presenceOnly below a wider one`,
  },
  PRESENCE_FULL: {
    status: 503,
    message: (limit: number) => `this room is full, with ${limit} members; use smaller rooms`,
  },
  PRESENCE_TOO_LARGE: {
    status: 413,
    message: (limit: number) =>
      `a member's data is longer than ${limit} characters of JSON; keep large data in entries`,
  },
} as const
