import { stat } from 'node:fs/promises'
import type { CancelTimer, Env } from '../../core/env.ts'
import { messageOf } from '../../core/errors.ts'
import { serial } from '../../core/serial.ts'
import type { Logger } from '../log.ts'

const POLL_INTERVAL_MS = 1000

/** The texts with which the reload of a file is reported. */
interface ReloadWords {
  /** The log message for a successful reload. */
  readonly read: string
  /** The name of the files' contents, such as `the certificate`, for the log message of a failed reload. */
  readonly unread: string
  /** The prefix of a failed reload's error in the node's status. */
  readonly label: string
}

/**
 * Settings loaded from files, and reloaded whenever the files change. A failed reload keeps the old settings, so that a
 * half-written file can't lock everybody out. The files are polled by path. Polling also detects a replacement by
 * rename or symlink, which is how Kubernetes updates secrets.
 */
export abstract class WatchedFiles {
  protected readonly env: Env
  protected readonly logger: Logger
  readonly #paths: readonly string[]
  readonly #words: ReloadWords
  readonly #inTurn = serial()
  #fault: string | undefined
  #seen = ''
  /** The signature at the previous poll. */
  #polled = ''
  #cancel: CancelTimer | undefined
  #closed = false

  constructor(paths: readonly string[], env: Env, logger: Logger, words: ReloadWords) {
    this.#paths = paths
    this.env = env
    this.logger = logger
    this.#words = words
  }

  /** The error of the last reload, if it failed. */
  get fault(): string | undefined {
    return this.#fault
  }

  /**
   * Reads the files for the first time.
   * @param refusal turns a failure into the error to throw
   */
  async start(refusal = (error: unknown) => error): Promise<this> {
    // Look before reading, so that no change in between is missed.
    this.#seen = await this.#signature()
    try {
      await this.load()
    } catch (error) {
      this.close()
      throw refusal(error)
    }
    this.#schedule()
    return this
  }

  close(): void {
    this.#closed = true
    this.#cancel?.()
  }

  protected abstract load(): Promise<void>

  /** Called once the files that failed to load have stayed the same for a poll, and so are not half written. */
  protected onLastingFault(): void {}

  protected async reload(): Promise<void> {
    const { read, unread, label } = this.#words
    try {
      await this.load()
      this.#fault = undefined
      this.logger.info({}, read)
    } catch (error) {
      this.#fault = label + messageOf(error)
      this.logger.error(
        { err: error },
        `${unread} changed and can't be read; the previous version stays in use`,
      )
    }
  }

  #schedule(): void {
    if (!this.#closed) this.#cancel = this.env.setTimer(POLL_INTERVAL_MS, () => void this.#check())
  }

  async #check(): Promise<void> {
    await this.refresh()
    if (this.#fault !== undefined && this.#seen === this.#polled) this.onLastingFault()
    this.#polled = this.#seen
    this.#schedule()
  }

  /** Reloads the files now if they have changed, without waiting for the next poll. */
  refresh(): Promise<void> {
    return this.#inTurn(async () => {
      const seen = await this.#signature()
      if (seen === this.#seen || this.#closed) return
      this.#seen = seen
      await this.reload()
    })
  }

  async #signature(): Promise<string> {
    return (await Promise.all(this.#paths.map(fileSignature))).join(';')
  }
}

/** A text that changes whenever the file does. It is empty for a missing file, which may be being replaced. */
export async function fileSignature(path: string): Promise<string> {
  const found = await stat(path, { bigint: true }).catch(() => undefined)
  return found ? [found.ino, found.size, found.mtimeNs, found.ctimeNs].join() : ''
}
