/** The environment of a command that takes its stderr for a terminal. */
export const TERMINAL = { NODE_OPTIONS: '--import=data:text/javascript,process.stderr.isTTY=true' }
