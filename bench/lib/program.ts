import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'

/** The time that a program may take until it takes connections. */
const START_MS = 120_000

/** The oldest versions that can be measured: from 2.10 on NATS can sync at each write. */
const OLDEST: Readonly<Record<string, readonly [major: number, minor: number]>> = {
  'nats-server': [2, 10],
}

/** Tells whether a program that some rows are compared with is installed, and new enough. */
export function isInstalled(program: string): boolean {
  const { error, stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' })
  if (error !== undefined) return false
  const [, major = 0, minor = 0] = /(\d+)\.(\d+)/.exec(stdout) ?? []
  const [least, further] = OLDEST[program] ?? [0, 0]
  return Number(major) > least || (Number(major) === least && Number(minor) >= further)
}

/** Finds a program on the PATH without running it. */
export function pathOf(program: string): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  return folders.map((folder) => join(folder, program)).find((file) => existsSync(file))
}

export async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const { port } = probe.address() as AddressInfo
  await new Promise((resolve) => probe.close(resolve))
  return port
}

/** Another server that runs beside ours, with a directory of its own. */
export class Program {
  #child: ChildProcess
  readonly #dir: string
  readonly #launch: () => Promise<ChildProcess>

  /** Use {@link Program.start}. */
  constructor(child: ChildProcess, dir: string, launch: () => Promise<ChildProcess>) {
    this.#child = child
    this.#dir = dir
    this.#launch = launch
  }

  /** Starts it, and resolves once something listens on the port. */
  static async start(
    program: string,
    port: number,
    flags: (dir: string) => readonly string[],
    environment?: (dir: string) => Record<string, string>,
  ): Promise<Program> {
    const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
    const env = { ...process.env, ...environment?.(dir) }
    const launch = async () => {
      const child = spawn(program, flags(dir), { stdio: 'ignore', env })
      const kill = (): unknown => child.kill('SIGKILL')
      process.on('exit', kill)
      child.once('exit', () => process.off('exit', kill))
      const deadline = performance.now() + START_MS
      while (!(await isListening(port))) {
        if (performance.now() > deadline) throw new Error(`${program} does not listen`)
        await new Promise((resolve) => setTimeout(resolve, 50))
      }
      return child
    }
    return new Program(await launch(), dir, launch)
  }

  get pid(): number {
    return this.#child.pid!
  }

  async restart(): Promise<void> {
    await this.#kill()
    this.#child = await this.#launch()
  }

  async stop(): Promise<void> {
    await this.#kill()
    rmSync(this.#dir, { recursive: true })
  }

  async #kill(): Promise<void> {
    const exited = once(this.#child, 'exit')
    this.#child.kill('SIGKILL')
    await exited
  }
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
