import { existsSync, realpathSync } from 'node:fs'

/** Names the file beside a token file that has its used ids and invitations. */
export function stateFileOf(tokenFile: string): string {
  return `${existsSync(tokenFile) ? realpathSync(tokenFile) : tokenFile}.state`
}
