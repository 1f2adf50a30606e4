import { stat } from 'node:fs/promises'
import { messageOf } from '../../../core/errors.ts'
import { serial } from '../../../core/serial.ts'
import { readUserFiles } from '../../../server/backup/users.ts'
import { stateFileOf } from '../../../server/tokens/state-file.ts'
import type { Users } from '../continuous/segment-log.ts'

/** Reads a node's token file for the segments of its backup. */
export class ChangedUsers {
  /** The reason why the backup has an older token file, or none. */
  error: string | undefined
  readonly #tokenFile: string
  /** Keeps the users of the segments in their order. */
  readonly #inTurn = serial()
  #version: string | undefined
  #last: Users | undefined

  constructor(tokenFile: string) {
    this.#tokenFile = tokenFile
  }

  async haveChanged(): Promise<boolean> {
    return (await this.#readVersion()) !== this.#version
  }

  /**
   * Resolves to the users if they have changed since the last call, or are needed again. While the file is broken,
   * those are the last good ones.
   */
  read(isNeeded: boolean): Promise<Users | undefined> {
    return this.#inTurn(async () => {
      const version = await this.#readVersion()
      if (version === this.#version && !isNeeded) return undefined
      this.#version = version
      try {
        const { tokens, state = null } = await readUserFiles(this.#tokenFile)
        this.#last = [tokens, state]
        this.error = undefined
      } catch (error) {
        this.error = messageOf(error)
      }
      return this.#last
    })
  }

  async #readVersion(): Promise<string> {
    const describe = (file: string) =>
      stat(file).then(({ ino, size, ctimeMs }) => `${ino} ${size} ${ctimeMs}`, messageOf)
    return `${await describe(this.#tokenFile)} ${await describe(stateFileOf(this.#tokenFile))}`
  }
}
