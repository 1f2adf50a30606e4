import { xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { hmac } from '@noble/hashes/hmac.js'
import { scryptAsync } from '@noble/hashes/scrypt.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import type { Platform } from '../../platform.ts'

// All keys and nonces of an encrypted device. The sizes, labels and costs here are part of the stored format.

export const KEY_BYTES = 32
const SALT_BYTES = 16
/** Long enough to be chosen at random, so tabs need no shared counter. */
const NONCE_BYTES = 24
const TAG_BYTES = 16

/** Takes 64 MiB, which a phone's browser can spare. */
const SCRYPT = { N: 2 ** 16, r: 8, p: 2, dkLen: KEY_BYTES }

type Bytes = Uint8Array<ArrayBuffer>
type Random = Pick<Platform, 'randomHex'>

/** The app's key or passphrase. */
export type Secret = Uint8Array | string

/** The device's random data key, sealed with the app's secret. All fields are in hex. */
export interface WrappedKey {
  readonly salt: string
  readonly wrapped: string
  /** Tells damage from a wrong secret. It authenticates nothing. */
  readonly checksum: string
}

/** The place of a value in the storage. It is authenticated, so a value that was moved does not open. */
export type Place = readonly (string | number)[]

const encoder = new TextEncoder()

export class Cipher {
  readonly wrappedKey: WrappedKey
  readonly #random: Random
  readonly #sealingKey: Uint8Array
  readonly #namingKey: Uint8Array

  constructor(random: Random, dataKey: Uint8Array, wrappedKey: WrappedKey) {
    this.wrappedKey = wrappedKey
    this.#random = random
    this.#sealingKey = derive(dataKey, 'sealing')
    this.#namingKey = derive(dataKey, 'naming')
  }

  /** Makes a new data key. */
  static async create(random: Random, secret: Secret): Promise<Cipher> {
    const dataKey = randomBytes(random, KEY_BYTES)
    const salt = bytesToHex(randomBytes(random, SALT_BYTES))
    const wrapped = bytesToHex(seal(random, await wrappingKey(secret, salt), [], dataKey))
    return new Cipher(random, dataKey, { salt, wrapped, checksum: checksumOf({ salt, wrapped }) })
  }

  /** Resolves to undefined if the secret is wrong. */
  static async unwrap(
    random: Random,
    secret: Secret,
    key: WrappedKey,
  ): Promise<Cipher | undefined> {
    const dataKey = open(await wrappingKey(secret, key.salt), [], hexToBytes(key.wrapped))
    return dataKey && new Cipher(random, dataKey, key)
  }

  /** Returns a row key that reveals nothing of `place`. */
  name(place: Place): string {
    return bytesToHex(hmac(sha256, this.#namingKey, encoded(place)))
  }

  seal(place: Place, plain: Uint8Array): Bytes {
    return seal(this.#random, this.#sealingKey, place, plain)
  }

  /** Returns undefined if the bytes were changed, or sealed for another place or with another key. */
  open(place: Place, sealed: Uint8Array): Bytes | undefined {
    return open(this.#sealingKey, place, sealed)
  }
}

export function isIntact(key: WrappedKey | undefined): key is WrappedKey {
  return key !== undefined && key.checksum === checksumOf(key)
}

function checksumOf({ salt, wrapped }: Omit<WrappedKey, 'checksum'>): string {
  return bytesToHex(sha256(encoded([salt, wrapped])))
}

async function wrappingKey(secret: Secret, salt: string): Promise<Uint8Array> {
  if (typeof secret !== 'string') return derive(secret, 'wrapping', hexToBytes(salt))
  // Keyboards differ in how they compose accents.
  return scryptAsync(secret.normalize('NFC'), hexToBytes(salt), SCRYPT)
}

function derive(key: Uint8Array, purpose: string, salt?: Uint8Array): Uint8Array {
  return hkdf(sha256, key, salt, encoder.encode(`skerry device 1 ${purpose}`), KEY_BYTES)
}

/** Returns a fresh nonce, the ciphertext and its tag. */
function seal(random: Random, key: Uint8Array, place: Place, plain: Uint8Array): Bytes {
  const nonce = randomBytes(random, NONCE_BYTES)
  const sealed = new Uint8Array(NONCE_BYTES + plain.length + TAG_BYTES)
  sealed.set(nonce)
  xchacha20poly1305(key, nonce, encoded(place)).encrypt(plain, sealed.subarray(NONCE_BYTES))
  return sealed
}

function open(key: Uint8Array, place: Place, sealed: Uint8Array): Bytes | undefined {
  try {
    const cipher = xchacha20poly1305(key, sealed.subarray(0, NONCE_BYTES), encoded(place))
    return cipher.decrypt(sealed.subarray(NONCE_BYTES))
  } catch {
    return undefined
  }
}

function randomBytes({ randomHex }: Random, length: number): Uint8Array {
  return hexToBytes(randomHex(2 * length))
}

function encoded(place: Place): Uint8Array {
  return encoder.encode(JSON.stringify(place))
}
