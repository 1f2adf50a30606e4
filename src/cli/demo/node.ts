import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { skerryError } from '../../core/errors.ts'

export interface NodeStart {
  readonly name: string
  readonly main: string
  readonly port: number
  readonly dir: string
  readonly leader?: string
}

/** Time for a graceful stop before the node is killed. */
const STOP_MS = 10_000

const LOG_LINES = 20

/** `skerry serve` in a process of its own. */
export class NodeProcess {
  readonly name: string
  /** Resolves when the process has ended, for whatever reason, and its log is read to the end. */
  readonly ended: Promise<unknown>
  readonly #child: ChildProcess
  readonly #log: string[] = []
  #url = ''

  constructor({ name, main, port, dir, leader }: NodeStart) {
    this.name = name
    const flags = ['--json', '--log-level=warn', `--id=${name}`, `--port=${port}`, `--data=${dir}`]
    flags.push('--history=countries/*=10')
    if (leader !== undefined) flags.push(`--leader=${leader}`)
    this.#child = spawn(process.execPath, [...process.execArgv, main, 'serve', ...flags], {
      // The IPC channel stops the node when this process ends, even by a kill.
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      // In its own process group the node misses Ctrl-C, so the demo can stop it in order.
      detached: true,
      env: withoutOptions(process.env),
    })
    this.ended = once(this.#child, 'close')
    createInterface({ input: this.#child.stderr! }).on('line', (line) => {
      this.#log.push(line)
      if (this.#log.length > LOG_LINES) this.#log.shift()
    })
  }

  get url(): string {
    return this.#url
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** Resolves once the node serves. Never settles if it ends before; see {@link failed}. */
  async listening(): Promise<this> {
    const lines = createInterface({ input: this.#child.stdout! })
    const [line] = (await once(lines, 'line')) as [string]
    this.#url = (JSON.parse(line) as { url: string }).url
    return this
  }

  /** Rejects when the process ends, with its last log line. */
  async failed(): Promise<never> {
    await this.ended
    throw skerryError('DEMO_FAILED', `${this.name} ended: ${this.#log.at(-1) ?? 'it said nothing'}`)
  }

  /** Stops the node gracefully, or kills it after 10 s. */
  async stop(): Promise<void> {
    if (this.#hasEnded()) return
    this.#child.kill('SIGTERM')
    const late = setTimeout(() => this.kill(), STOP_MS)
    await this.ended
    clearTimeout(late)
  }

  kill(): void {
    if (!this.#hasEnded()) this.#child.kill('SIGKILL')
  }

  #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null
  }
}

/** Removes `SKERRY_` variables, so that only the demo configures its nodes. */
function withoutOptions(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !name.startsWith('SKERRY_')))
}
