import { chacha20poly1305 } from '@noble/ciphers/chacha.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { skerryError } from '../../core/errors.ts'

const KEY_BYTES = 32
const CIPHER_NONCE_BYTES = 12
/** Size of the frame counter that precedes each encrypted frame. */
const COUNT_BYTES = 8
const TAG_BYTES = 16

/** Encrypts the frames of one direction of a link. */
export class Seal {
  readonly #key: Uint8Array
  #count = 0

  constructor(key: Uint8Array) {
    this.#key = key
  }

  close(plain: Uint8Array): Uint8Array {
    const nonce = cipherNonce(this.#count++)
    const sealed = chacha20poly1305(this.#key, nonce).encrypt(plain)
    return concatBytes(nonce.subarray(-COUNT_BYTES), sealed)
  }
}

/** Decrypts frames that a {@link Seal} has encrypted with the same key. Drops replayed frames. */
export class Opener {
  readonly #key: Uint8Array
  #next = 0

  constructor(key: Uint8Array) {
    this.#key = key
  }

  /**
   * Decrypts and authenticates a frame; undefined if the frame is a replay.
   * @throws SKERRY_LINK_UNTRUSTED if the frame was not encrypted with this key
   */
  open(frame: Uint8Array): Uint8Array | undefined {
    if (frame.length < COUNT_BYTES + TAG_BYTES) throw untrusted()
    const count = Number(new DataView(frame.buffer, frame.byteOffset).getBigUint64(0))
    if (count < this.#next) return undefined
    const plain = this.#decrypt(frame, count)
    this.#next = count + 1
    return plain
  }

  #decrypt(frame: Uint8Array, count: number): Uint8Array {
    try {
      return chacha20poly1305(this.#key, cipherNonce(count)).decrypt(frame.subarray(COUNT_BYTES))
    } catch {
      // Reveal no detail of the failure.
      throw untrusted()
    }
  }
}

/** Derives the two keys of a link, one for each sending side. */
export function linkKeys(secret: Uint8Array, dialerNonce: Uint8Array, acceptorNonce: Uint8Array) {
  const salt = concatBytes(dialerNonce, acceptorNonce)
  const derive = (purpose: string): Uint8Array =>
    hkdf(sha256, secret, salt, utf8ToBytes(purpose), KEY_BYTES)
  return { dialer: derive('skerry link 1 dialer'), acceptor: derive('skerry link 1 acceptor') }
}

function cipherNonce(count: number): Uint8Array {
  const nonce = new Uint8Array(CIPHER_NONCE_BYTES)
  new DataView(nonce.buffer).setBigUint64(CIPHER_NONCE_BYTES - COUNT_BYTES, BigInt(count))
  return nonce
}

function untrusted() {
  return skerryError('LINK_UNTRUSTED', 'a frame was not sealed with the cluster secret')
}
