import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { type Env, wallMs } from '../../core/env.ts'
import { encodeRecord, readRecord } from '../../store/metadata.ts'
import { RECORD } from '../../store/records.ts'
import type { MetadataRecord, Store } from '../../store/store.ts'

const KEYS_KEPT = 10

/** The time for which a new store may turn out to have replaced a lost one. */
const NEW_STORE_MS = 30 * 86_400_000

const KEY_BYTES = 32
const NONCE_BYTES = 24
const SIGNATURE_BYTES = 16

/** The secrets are in Base64. */
interface Key {
  readonly signing: string
  readonly sealing: string
  readonly madeMs: number
}

const decodeBase64 = (text: string) => Buffer.from(text, 'base64url')

/**
 * The keys by which a store recognises what it has given to devices. Only the newest signs and seals, so a restored
 * test copy can neither pause the original nor plant entries there.
 */
export class StoreKeys {
  readonly #store: Store
  readonly #env: Env

  constructor(store: Store, env: Env) {
    this.#store = store
    this.#env = env
  }

  /** The time at which the newest key was made. Earlier backups lack it. */
  get madeMs(): number | undefined {
    return this.#keys[0]?.madeMs
  }

  /** True for a store that began empty a short time ago, and so can't verify the signatures of one that it replaces. */
  get isNewStore(): boolean {
    return wallMs(this.#env) < (readRecord<number>(this.#store, RECORD.newStoreUntil) ?? 0)
  }

  async makeFirst(): Promise<void> {
    if (this.#keys.length > 0) return
    const beganEmpty = this.#store.lastStampAtStart === 0n
    const until = encodeRecord(RECORD.newStoreUntil, wallMs(this.#env) + NEW_STORE_MS)
    // Another server of the store may be first.
    await this.#store.changeNotes(() =>
      this.#keys.length > 0 ? [] : [this.#withNewKey(), ...(beganEmpty ? [until] : [])],
    )
  }

  /** Gives a restored store a key of its own. */
  renew(): Promise<void> {
    return this.#store.changeNotes(() => [this.#withNewKey(), { name: RECORD.newStoreUntil }])
  }

  /** Returns undefined while the store has no key. */
  sign(text: string): string | undefined {
    const [key] = this.#keys
    return key && signWith(key, text).toString('base64url')
  }

  verify(text: string, signature: string): boolean {
    const given = decodeBase64(signature)
    if (given.length !== SIGNATURE_BYTES) return false
    return this.#keys.some((key) => timingSafeEqual(signWith(key, text), given))
  }

  /** Encrypts and authenticates. Returns undefined while the store has no key. */
  seal(plain: Uint8Array): string | undefined {
    const [key] = this.#keys
    if (key === undefined) return undefined
    const nonce = randomBytes(NONCE_BYTES)
    const sealed = xchacha20poly1305(decodeBase64(key.sealing), nonce).encrypt(plain)
    return Buffer.concat([nonce, sealed]).toString('base64url')
  }

  /** Returns undefined unless one of the keys has sealed the text. */
  open(text: string): Uint8Array | undefined {
    const bytes = decodeBase64(text)
    for (const { sealing } of this.#keys) {
      try {
        const cipher = xchacha20poly1305(decodeBase64(sealing), bytes.subarray(0, NONCE_BYTES))
        return cipher.decrypt(bytes.subarray(NONCE_BYTES))
      } catch {
        // The cipher throws if another key has made the seal.
      }
    }
    return undefined
  }

  get #keys(): readonly Key[] {
    return readRecord<Key[]>(this.#store, RECORD.decisionKeys) ?? []
  }

  #withNewKey(): MetadataRecord {
    const makeSecret = () => randomBytes(KEY_BYTES).toString('base64url')
    const key: Key = { signing: makeSecret(), sealing: makeSecret(), madeMs: wallMs(this.#env) }
    return encodeRecord(RECORD.decisionKeys, [key, ...this.#keys].slice(0, KEYS_KEPT))
  }
}

function signWith({ signing }: Key, text: string): Buffer {
  return createHmac('sha256', decodeBase64(signing))
    .update(text)
    .digest()
    .subarray(0, SIGNATURE_BYTES)
}
