import type { Env } from '../../core/env.ts'
import { messageOf, skerryErrorFrom } from '../../core/errors.ts'
import { readSecrets, type Secret } from '../../sync/trust/secrets.ts'
import type { Logger } from '../log.ts'
import { readSecretFile, shownName, warnIfWritable } from '../access/secret-file.ts'
import { FileWatch } from '../access/watch.ts'

/** The cluster secrets from their file: one per line, the preferred one first. */
export class ClusterSecrets {
  readonly #file: string
  readonly #logger: Logger
  readonly #watch: FileWatch
  /** The error of the last reload, if it failed. */
  fault: string | undefined
  #secrets: readonly Secret[] = []

  /** Use {@link open}. */
  constructor(file: string, env: Env, logger: Logger) {
    this.#file = file
    this.#logger = logger
    this.#watch = new FileWatch([file], env, () => this.#reload())
  }

  /**
   * Reads the file, and again whenever it changes.
   * @throws SKERRY_OPTION_INVALID if it can't be read or holds no secrets
   */
  static async open(file: string, env: Env, logger: Logger): Promise<ClusterSecrets> {
    const secrets = new ClusterSecrets(file, env, logger)
    await secrets.#watch.start()
    try {
      await secrets.#load()
    } catch (error) {
      secrets.close()
      const shown = shownName(file, error)
      throw skerryErrorFrom(error, 'OPTION_INVALID', 'secretFile', shown, messageOf(error))
    }
    return secrets
  }

  current(): readonly Secret[] {
    return this.#secrets
  }

  /** Stops watching the file. */
  close(): void {
    this.#watch.close()
  }

  async #load(): Promise<void> {
    this.#secrets = readSecrets(readSecretFile(this.#file, this.#logger))
    warnIfWritable(this.#file, this.#logger)
  }

  /** Keeps the old secrets on failure: a half-written file must not cut the node off. */
  async #reload(): Promise<void> {
    try {
      await this.#load()
      this.fault = undefined
      this.#logger.info({}, 'the cluster secrets were read again')
    } catch (error) {
      this.fault = `secretFile: ${messageOf(error)}`
      this.#logger.error(
        { err: error },
        'the cluster secrets changed and can not be read: kept as before',
      )
    }
  }
}
