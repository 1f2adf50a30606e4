import { isWindows, node } from './node.ts'
import { sleep } from '../../platform.ts'
import { system } from '../../system.ts'

/** Number of attempts to get the file lock. After a restart, the previous process may still be exiting. */
const TRIES = 50
const PAUSE_MS = 100

/** Limit on the length of a Unix socket's path. The operating system would truncate a longer one. */
const MAX_SOCKET_BYTES = 100

/**
 * Locks a file by listening on a socket beside it, so that the lock ends with its process.
 * @returns a function that unlocks
 * @throws if another process has the lock
 */
export async function lock(path: string): Promise<() => Promise<void>> {
  // Links and mounts give a directory several paths, so only the file name is hashed. Windows pipes
  // are global and need the whole path.
  const file = isWindows ? path : node('node:path').basename(path)
  const name = `${node('node:zlib').crc32(file).toString(16)}.lock`
  const beside = node('node:path').join(node('node:path').dirname(path), name)
  const near = node('node:path').relative('', beside)
  const socket = isWindows
    ? `\\\\.\\pipe\\skerry-${name}`
    : near.length < beside.length
      ? near
      : beside
  if (new TextEncoder().encode(socket).length > MAX_SOCKET_BYTES) {
    throw new Error(`'${beside}' is too long for a lock`)
  }
  for (let tries = 0; tries < TRIES; tries++) {
    const server = node('node:net').createServer((caller) => caller.destroy())
    const code = await new Promise<string | undefined>((resolve) => {
      server.once('error', (error) => resolve(error.code))
      server.listen(socket, () => resolve(undefined))
    })
    // Go without a lock on file systems that have no sockets.
    if (code !== undefined && code !== 'EADDRINUSE') return () => Promise.resolve()
    if (code === undefined) {
      server.unref()
      return () => new Promise((resolve) => server.close(resolve))
    }
    if (await isHeld(socket)) await sleep(system, PAUSE_MS)
    else
      await node('node:fs')
        .promises.unlink(socket)
        .catch(() => undefined)
  }
  throw new Error(`another process uses '${path}'; give each a directory of its own`)
}

/** Checks whether a process still listens on the socket of a lock. */
function isHeld(socket: string): Promise<boolean> {
  return new Promise((resolve) => {
    const caller = node('node:net').connect(socket)
    caller.on('error', () => resolve(false))
    caller.once('connect', () => {
      caller.destroy()
      resolve(true)
    })
  })
}
