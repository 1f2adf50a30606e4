import { isWindows, node } from './node.ts'
import { sleep } from '../../platform.ts'
import { system } from '../../system.ts'

/** Number of attempts to get the file lock. After a restart, the previous process may still be exiting. */
const TRIES = 50
const PAUSE_MS = 100

/** Limit on the length of a Unix socket's path. The operating system would truncate a longer one. */
const MAX_SOCKET_BYTES = 100

type Unlock = () => Promise<void>

/** Where a lock is taken. */
interface Endpoint {
  /** The path by which other processes connect to the socket. */
  readonly address: string
  /** @throws an error with the code EADDRINUSE or EEXIST if the socket exists */
  listen(): Promise<Unlock>
}

/**
 * Locks a file by listening on a socket beside it, or on named pipes on Windows, so that the lock ends with its process.
 * @returns a function that unlocks
 * @throws if another process has the lock
 */
export function lock(path: string): Promise<Unlock> {
  return isWindows() ? lockByPipe(path) : lockBySocket(path)
}

async function lockBySocket(path: string): Promise<Unlock> {
  const { basename, dirname, join, relative } = node('node:path')
  // Links and mounts give a directory several paths, so only the file name is hashed.
  const socket = join(dirname(path), lockName(basename(path)))
  const near = relative('', socket)
  const address = near.length < socket.length ? near : socket
  if (fitsSocket(address)) return acquire(path, { address, listen: () => listen(address) })
  return withShortPath(dirname(socket), (directory) =>
    acquire(path, {
      address: join(directory, basename(socket)),
      listen: () => listenThrough(directory, socket),
    }),
  )
}

/** Pipes are global, so their names hash the whole path, which Windows lets each process spell in its own way. */
async function lockByPipe(path: string): Promise<Unlock> {
  const { basename, dirname, join } = node('node:path')
  // Some drives, such as RAM disks, can't resolve a path.
  const directory = await node('node:fs')
    .promises.realpath(dirname(path))
    .catch(() => dirname(path))
  const real = join(directory, basename(path))
  const address = `\\\\.\\pipe\\skerry-${lockName(real.toLowerCase())}`
  return acquire(path, { address, listen: () => listen(address) })
}

function lockName(file: string): string {
  return `${node('node:zlib').crc32(file).toString(16)}.lock`
}

function fitsSocket(address: string): boolean {
  return new TextEncoder().encode(address).length <= MAX_SOCKET_BYTES
}

async function acquire(path: string, endpoint: Endpoint): Promise<Unlock> {
  for (let tries = 0; tries < TRIES; tries++) {
    try {
      return await endpoint.listen()
    } catch (error) {
      const { code } = error as { code?: string }
      // Go without a lock on file systems that have no sockets.
      if (code !== 'EADDRINUSE' && code !== 'EEXIST') return () => Promise.resolve()
    }
    if (await isHeld(endpoint.address)) await sleep(system, PAUSE_MS)
    else
      await node('node:fs')
        .promises.unlink(endpoint.address)
        .catch(() => undefined)
  }
  throw new Error(`another process uses '${path}'; give each a directory of its own`)
}

function listen(address: string): Promise<Unlock> {
  const server = node('node:net').createServer((caller) => caller.destroy())
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen(address, () => {
      server.unref()
      resolve(() => new Promise((closed) => server.close(closed)))
    })
  })
}

/** Calls `use` with a short symbolic link to a directory. The link lies in a new folder that only this user can enter. */
async function withShortPath<T>(directory: string, use: (link: string) => Promise<T>): Promise<T> {
  const files = node('node:fs').promises
  const { join } = node('node:path')
  const temporary = node('node:os').tmpdir()
  const hasRoom = fitsSocket(join(temporary, 'skerry-XXXXXX', 'dir', randomName()))
  const folder = await files.mkdtemp(join(hasRoom ? temporary : '/tmp', 'skerry-'))
  try {
    await files.symlink(directory, join(folder, 'dir'))
    return await use(join(folder, 'dir'))
  } finally {
    await files.rm(join(folder, 'dir'), { force: true })
    await files.rmdir(folder)
  }
}

/**
 * Listens on a socket by a short, temporary path to its directory. Node deletes the address of a server when that
 * closes, and by then another user may have made the same path lead elsewhere. So the server listens under a random
 * name, and a hard link gives the socket its real one.
 */
async function listenThrough(shortPath: string, socket: string): Promise<Unlock> {
  const files = node('node:fs').promises
  const address = node('node:path').join(shortPath, randomName())
  const close = await listen(address)
  try {
    await files.link(address, socket)
    await files.unlink(address)
  } catch (error) {
    await close()
    throw error
  }
  // Two processes that find a dead socket at once may both take it over. So one stays only if it can't be deleted.
  let unlocking: Promise<void> | undefined
  return () => (unlocking ??= files.unlink(socket).then(close, close))
}

function randomName(): string {
  return node('node:crypto').randomBytes(8).toString('hex')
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
