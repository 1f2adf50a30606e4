import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { skerryError } from '../../core/errors.ts'

/** A secret that the nodes of a cluster share. */
export interface Secret {
  /** Identifies the secret without revealing it. */
  readonly id: string
  readonly key: Uint8Array
}

/** Returns the current secrets, the preferred one first; there are two during a rotation. */
export type Secrets = () => readonly Secret[]

/** Minimum length of a cluster secret in characters, so that it can't be guessed. */
const MIN_SECRET_LENGTH = 32

const MAX_SECRETS = 4

const KEY_BYTES = 32
const ID_BYTES = 8

/**
 * Parses a file of secrets: one per line, the preferred one first. Empty lines and lines starting with `#` are
 * ignored.
 * @throws TypeError if there is none, too many, or one that is too short
 */
export function readSecrets(text: string): Secret[] {
  const lines = text.split(/\r?\n/).map((line) => line.trim())
  const secrets = lines.filter((line) => line !== '' && !line.startsWith('#'))
  if (secrets.length === 0) throw new TypeError('it holds no secret')
  if (secrets.length > MAX_SECRETS) throw new TypeError(`it holds more than ${MAX_SECRETS} secrets`)
  return secrets.map((secret) => {
    if (secret.length < MIN_SECRET_LENGTH) {
      throw new TypeError(`a secret has at least ${MIN_SECRET_LENGTH} characters`)
    }
    return secretOf(secret)
  })
}

function secretOf(text: string): Secret {
  const source = utf8ToBytes(text)
  const derive = (purpose: string, bytes: number): Uint8Array =>
    hkdf(sha256, source, undefined, utf8ToBytes(purpose), bytes)
  return {
    id: bytesToHex(derive('skerry secret id', ID_BYTES)),
    key: derive('skerry secret key', KEY_BYTES),
  }
}

/**
 * Picks a cluster secret that both nodes have. `dialers` lists the connecting node's secret ids in order of preference.
 * @throws SKERRY_LINK_UNTRUSTED if the two nodes have no secret in common
 */
export function sharedSecret(own: readonly Secret[], dialers: readonly string[]): Secret {
  for (const id of dialers) {
    const secret = own.find((each) => each.id === id)
    if (secret !== undefined) return secret
  }
  throw skerryError('LINK_UNTRUSTED', 'both sides have no cluster secret in common')
}
