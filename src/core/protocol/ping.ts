// A node answers a `ping` with any path, and ignores one that it does not know. So settings of the connection travel
// as pings, which need no permission. Two more are in `reports.ts`.

/** Asks for an answer, to learn that the connection works. It also shows the node that the client is reading. */
export const ALIVE_REQUEST = '"op":"ping"'

/** Has the node cut its long messages into pieces from now on. */
export const PIECES_REQUEST = '"op":"ping","path":"pieces"'

/**
 * Asks for the node's clock in nanoseconds, and for a notice when it steps. A client that dates its own writes sends it
 * on each connection, and after each such notice. A node of 0.9.0 sends notices only with this `version`.
 */
export const TIME_REQUEST = '"op":"ping","path":"time","version":"steps"'
