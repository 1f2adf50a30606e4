import type { Env } from '../../core/env.ts'
import { messageOf, skerryErrorFrom } from '../../core/errors.ts'
import { readSecrets, type Secret } from '../../sync/trust/secrets.ts'
import type { Logger } from '../log.ts'
import { readSecretFile, shownName, warnIfWritable } from '../access/secret-file.ts'
import { WatchedFiles } from '../access/watch.ts'

/** The cluster secrets from their file: one per line, the preferred one first. */
export class ClusterSecrets extends WatchedFiles {
  readonly #file: string
  #secrets: readonly Secret[] = []

  constructor(file: string, env: Env, logger: Logger) {
    const read = 'the cluster secrets were read again'
    super([file], env, logger, { read, unread: 'the cluster secrets', label: 'secretFile: ' })
    this.#file = file
  }

  /**
   * Loads the cluster secrets.
   * @throws SKERRY_OPTION_INVALID if the file can't be read or holds no secrets
   */
  static open(file: string, env: Env, logger: Logger): Promise<ClusterSecrets> {
    return new ClusterSecrets(file, env, logger).start((error) =>
      skerryErrorFrom(
        error,
        'OPTION_INVALID',
        'secretFile',
        shownName(file, error),
        messageOf(error),
      ),
    )
  }

  current(): readonly Secret[] {
    return this.#secrets
  }

  protected async load(): Promise<void> {
    this.#secrets = readSecrets(readSecretFile(this.#file))
    warnIfWritable(this.#file, this.logger)
  }
}
