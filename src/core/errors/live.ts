export const liveErrors = {
  STAMP_PASSED: {
    status: 409,
    message: (path: string) =>
      `the write to '${path}' was refused before, and later ones were taken since; deliver it under a new name`,
  },
  STAMP_AHEAD: {
    status: 409,
    message: (path: string) =>
      `the write to '${path}' is stamped further ahead than clocks may drift; set the device's clock`,
  },
  LIVE_MESSAGE_INVALID: {
    status: 400,
    message: (why: string) => `a message on the live socket can't be understood: ${why}`,
  },
  SUBSCRIPTIONS_FULL: {
    status: 503,
    message: (limit: number) =>
      `${limit} subscriptions are open on this socket already; end some of them`,
  },
  WATCH_FAILED: {
    status: 500,
    message: (pattern: string) =>
      `what is watched at '${pattern}' can't be shown any more; see the log of the node, and watch it anew`,
  },
} as const
