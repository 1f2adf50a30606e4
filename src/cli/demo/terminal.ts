import { spawnSync } from 'node:child_process'

/**
 * True if this process is a background job of its terminal. The system suspends such a job when it reads the terminal.
 * Node has no call for this, so it asks `ps`; where that is missing, the answer is false.
 */
export function isInBackground(): boolean {
  if (!process.stdin.isTTY) return false
  const { status, stdout } = spawnSync('ps', ['-o', 'stat=', '-p', String(process.pid)])
  return status === 0 && !stdout.includes('+')
}
