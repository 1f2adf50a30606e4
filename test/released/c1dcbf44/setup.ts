import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { type ClientOptions, connect } from '../../../src/client.ts'
import { createServer, type Server, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { freePort } from '../../support/free-port.ts'
import { startClockAt } from '../clock.ts'
import { opened } from '../devices.ts'
import { countingDirectory } from '../directory.ts'
import { CENTURY_MS, listening } from '../stored.ts'

// Copies the data of 0.9.0, and sets the clock for it. All tokens and passwords are made up, and protect nothing.

/** A few minutes after the data was made. Its cron comes due, and its results, seals and idempotency keys expire. */
export const THEN_MS = Date.parse('2027-01-09T13:10Z')

export const tokenOf = (user: string) => `fake-token-of-${user}-for-0.9.0`
export const passwordOf = (user: string) => `fake-password-of-${user}`

/** Resolves to a copy of an archive's folder. Until the test ends, `Date` runs on from `nowMs`. */
export function unpack(
  name: 'minutes' | 'garage' | 'doubt' | 'seals' | 'choir' | 'kiosk' | 'pumps',
  nowMs = THEN_MS,
): Promise<string> {
  startClockAt(nowMs)
  return countingDirectory(name, 'c1dcbf44')
}

/** The options that the lone node of each folder has in common with the others. */
export function optionsIn(folder: string) {
  return {
    port: 0,
    data: join(folder, 'data'),
    tokenFile: join(folder, 'tokens.json'),
    tombstoneTtlMs: CENTURY_MS,
  }
}

export function startIn(folder: string, options: ServerOptions): Promise<Server> {
  return listening(createServer({ ...optionsIn(folder), ...options }))
}

/** Runs a command as the operator. */
export function ask({ url }: { url: string }, ...words: string[]) {
  return run([...words, '--url', url], { SKERRY_TOKEN: tokenOf('operator') })
}

/** Restores a backup, and resolves to the new data directory. */
export async function restore(backup: string, ...flags: string[]): Promise<string> {
  const data = join(scratchDir(), 'data')
  expect(await run(['restore', backup, '--data', data, ...flags])).toMatchObject({ code: 0 })
  return data
}

/** Makes a new copy of a user's device. Returns a function that opens it, at a node or offline. */
export function copyDevice(folder: string, user: string, options: ClientOptions) {
  const directory = scratchDir()
  cpSync(join(folder, 'devices', user), directory, { recursive: true })
  return async (node?: Server) => {
    const port = node ? Number(new URL(node.url).port) : await freePort()
    return opened(connect, port, { ...options, directory, token: tokenOf(user) })
  }
}
