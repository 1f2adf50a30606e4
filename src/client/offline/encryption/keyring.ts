import { serial } from '../../../core/serial.ts'
import { ClientError, clientError } from '../../error.ts'
import type { DeviceEncryption } from '../encryption-option.ts'
import type { Platform } from '../../platform.ts'
import type { Engine, Table } from '../storage/engine.ts'
import { KEY_ROW } from '../storage/schema.ts'
import { Cipher, isIntact, KEY_BYTES, type Secret, type WrappedKey } from './cipher.ts'
import { encryptionError } from './error.ts'

/** Opens a database for the time of `use`. */
export type WithEngine = <T>(use: (engine: Engine) => Promise<T>) => Promise<T>

export function keyIn(record: Table): Promise<WrappedKey | undefined> {
  return record.get(KEY_ROW) as Promise<WrappedKey | undefined>
}

/** Gets the app's secret, and with it the data key of each database. */
export class Keyring {
  readonly #platform: Platform
  readonly #option: DeviceEncryption
  readonly #withKeys: WithEngine
  readonly #inOrder = serial()
  #cipher: Cipher | undefined
  /** The last wrong passphrase with its salt. Retries come every second, and must not each pay for scrypt. */
  #rejected: string | undefined
  #cancel: (() => void) | undefined
  #isCancelled = false
  #hasAnswer = false

  constructor(platform: Platform, option: DeviceEncryption, withKeys: WithEngine) {
    this.#platform = platform
    this.#option = option
    this.#withKeys = withKeys
  }

  get cipher(): Cipher | undefined {
    return this.#cipher
  }

  /** Returns true once for each answer of the app that has not unlocked the device, since it may have a better one. */
  outdateAnswer(): boolean {
    const hadAnswer = this.#hasAnswer
    this.#hasAnswer = false
    return hadAnswer && !this.#cipher
  }

  /**
   * Returns the cipher of a database that was just opened, once its wrapped key is durable there.
   * `isNew` is true if the database had no key, as after the browser has cleared it.
   */
  unlock(
    name: string,
    engine: Engine,
    onKeyMissing?: () => void,
  ): Promise<{ cipher: Cipher; isNew: boolean }> {
    return this.#inOrder(async () => {
      const own = await engine.read(['record'], ({ record }) => keyIn(record))
      if (own?.checksum !== this.#cipher?.wrappedKey.checksum) onKeyMissing?.()
      const key = isIntact(own) ? own : await storeIfAbsent(engine, await this.#enrol(name, engine))
      return { cipher: await this.#unwrap(key), isNew: key !== own }
    })
  }

  /** Stops waiting for the app, whose user may never answer. */
  cancel(): void {
    this.#isCancelled = true
    this.#cancel?.()
  }

  /** Lists a database in the key database, and returns the device's key. Makes that only for an empty device. */
  async #enrol(name: string, engine: Engine): Promise<WrappedKey> {
    // Look for rows first: another tab stores the key before any row.
    const hasRows =
      !this.#cipher &&
      (await engine.read(['record'], ({ record }) => record.all())).some(
        (row) => !isOfErasedKey(row, undefined),
      )
    const stored = await this.#withKeys((keys) =>
      keys.read(['record'], ({ record }) => keyIn(record)),
    )
    if (isIntact(stored)) await this.#unwrap(stored)
    else if (hasRows) throw encryptionError('STORAGE_DAMAGED', 'its key')
    const { wrappedKey } = (this.#cipher ??= await Cipher.create(
      this.#platform,
      await this.#ask(true),
    ))
    return this.#withKeys((keys) => storeIfAbsent(keys, wrappedKey, name))
  }

  async #unwrap(key: WrappedKey): Promise<Cipher> {
    if (this.#cipher?.wrappedKey.checksum === key.checksum) return this.#cipher
    const secret = await this.#ask(false)
    const attempt = typeof secret === 'string' ? key.salt + secret : undefined
    const isRepeat = attempt !== undefined && attempt === this.#rejected
    const cipher = isRepeat ? undefined : await Cipher.unwrap(this.#platform, secret, key)
    this.#rejected = cipher ? undefined : attempt
    if (cipher === undefined) throw encryptionError('ENCRYPTION_KEY_WRONG')
    return (this.#cipher = cipher)
  }

  #ask(isNew: boolean): Promise<Secret> {
    return new Promise((resolve, reject) => {
      // The delay lets a key that is at hand through, for the writes that were made just before a close.
      this.#cancel = () => void this.#platform.after(0, () => reject(clientError('CLIENT_CLOSED')))
      if (this.#isCancelled) this.#cancel()
      this.#hasAnswer = false
      const answer = secretOf(this.#option, isNew).finally(() => (this.#hasAnswer = true))
      answer.then(resolve, (error: unknown) => {
        const { refusal } = encryptionError('ENCRYPTION_KEY_UNAVAILABLE', String(error))
        reject(new ClientError(refusal, error))
      })
    })
  }
}

async function secretOf(option: DeviceEncryption, isNew: boolean): Promise<Secret> {
  if ('passphrase' in option) {
    const passphrase: unknown = await option.passphrase({ isNew })
    if (typeof passphrase === 'string' && passphrase !== '') return passphrase
    throw new TypeError('a passphrase must be a string that is not empty')
  }
  const key = await option.key({ isNew })
  if (ArrayBuffer.isView(key) && key.length === KEY_BYTES && key.byteLength === KEY_BYTES)
    return Uint8Array.from(key)
  throw new TypeError(`a key must be a Uint8Array of ${KEY_BYTES} bytes`)
}

/** Returns the key that the database has afterwards. One transaction decides, since two tabs may start at once. */
function storeIfAbsent(engine: Engine, key: WrappedKey, listed?: string): Promise<WrappedKey> {
  return engine.change(['record'], async ({ record }) => {
    const found = await keyIn(record)
    if (listed !== undefined) record.put({ key: listed })
    if (isIntact(found)) return found
    record.put({ ...key, key: KEY_ROW })
    return key
  })
}

/** True for a row that a closing tab has sealed after its key was erased. Nobody can read it, and it is no damage. */
export function isOfErasedKey(row: unknown, current: WrappedKey | undefined): boolean {
  const { sealedBy } = row as { sealedBy?: string }
  return sealedBy !== undefined && sealedBy !== current?.checksum
}
