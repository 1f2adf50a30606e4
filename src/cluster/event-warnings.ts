/** Warnings about the limits of `leave` and `drain` for a member that stores events. */
export const EVENT_WARNINGS = {
  leave: (id: string) =>
    `events that only ${id} has are no longer read. Keep its disk until 'skerry events repair' exits with 0. ` +
    `If it may have the last replica of any, have it join again, and run 'skerry cluster decommission ${id}'. ` +
    `If its database was linked and is permanently gone, run 'skerry forget ${id}', or writes at QUORUM still count it.`,
  drain: (id: string) =>
    `only work has moved: ${id} keeps its events, and gets new ones. ` +
    `To remove it, run 'skerry cluster decommission ${id}'.`,
} as const
