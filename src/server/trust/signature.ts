import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { skerryError } from '../../core/errors.ts'
import type { Secret, Secrets } from '../../sync/trust/secrets.ts'
import { machineEnv } from '../machine/env.ts'

/** The signed parts of a request. */
export interface Signed {
  readonly method: string
  /** Path and query, as they are sent. */
  readonly target: string
  readonly body?: string | undefined
}

/** The scheme in the header `Authorization`. */
export const SIGNATURE_SCHEME = 'Skerry-HMAC'

/** Maximum difference between a signed request's timestamp and this node's clock, in either direction. */
export const SIGNATURE_WINDOW_MS = 60_000

/** The maximum number of recent nonces. At this limit, signed requests are refused until old nonces have expired. */
const MAX_NONCES = 1_000_000

const NONCE_BYTES = 12
const FORM =
  /^Skerry-HMAC ([0-9a-f]{16})\.(\d{1,16})\.([0-9a-f]{24})\.([0-9a-f]{64})\.([0-9a-f]{64})$/

/** Makes the `Authorization` header of a signed request: HMAC-SHA-256 of method, target, body digest, time, nonce. */
export function signature(secret: Secret, signed: Signed, nowMs: number): string {
  const digest = machineEnv.hash(signed.body ?? '')
  const nonce = randomBytes(NONCE_BYTES).toString('hex')
  const mac = macOf(secret, [signed.method, signed.target, digest, String(nowMs), nonce])
  return `${SIGNATURE_SCHEME} ${secret.id}.${nowMs}.${nonce}.${digest}.${mac}`
}

/** The name of the HTTP header that carries a request's destination address, with a signature of that address. */
export const CALLED_HEADER = 'x-skerry-called'

const CALLED_FORM = /^(\S{1,300}) ([0-9a-f]{64})$/

/**
 * Signs a request's destination address, so that the receiver can't replay the request to another node. The signature
 * is sent in a separate header, {@link CALLED_HEADER}.
 */
export function calledSignature(secret: Secret, authorization: string, address: string): string {
  return `${address} ${macOf(secret, ['called', authorization, address])}`
}

/** Verifies that signed requests are authentic, fresh and not replayed. */
export class SignatureCheck {
  readonly #secrets: Secrets
  readonly #nowMs: () => number
  /** The nonces of recent requests, to detect replays. They move to `#older` every two minutes. */
  #recent = new Set<string>()
  #older = new Set<string>()
  #rotatedMs = -Infinity

  constructor(secrets: Secrets, nowMs: () => number) {
    this.#secrets = secrets
    this.#nowMs = nowMs
  }

  /**
   * Verifies the signature in a request's `Authorization` header.
   * @returns the signed hash of the request body, to compare with the actual body
   * @throws SKERRY_UNAUTHENTICATED if the signature is invalid, expired or replayed
   */
  verify(authorization: string, { method, target }: Omit<Signed, 'body'>): string {
    const [, id, time, nonce = '', digest = '', mac = ''] = FORM.exec(authorization) ?? []
    const secret = this.#secrets().find((each) => each.id === id)
    if (secret === undefined || time === undefined)
      throw refused(
        'it is not signed with a secret of this node; give both nodes the same cluster secret',
      )
    const expected = macOf(secret, [method, target, digest, time, nonce])
    if (!timingSafeEqual(Buffer.from(expected, 'hex'), Buffer.from(mac, 'hex'))) {
      throw refused('its signature does not fit the request')
    }
    const nowMs = this.#nowMs()
    if (Math.abs(nowMs - Number(time)) > SIGNATURE_WINDOW_MS) {
      throw refused(`its signature is too old or too new; check the clocks of both nodes`)
    }
    this.#spend(nonce, nowMs)
    return digest
  }

  /**
   * Verifies the header that names a request's destination, and returns that address.
   * @returns undefined if the header is missing
   * @throws SKERRY_UNAUTHENTICATED if the header's signature is invalid
   */
  calledIn(authorization: string, header: string | undefined): string | undefined {
    if (header === undefined) return undefined
    const [, address = '', mac = ''] = CALLED_FORM.exec(header) ?? []
    const secret = this.#secrets().find(({ id }) => id === FORM.exec(authorization)?.[1])
    const expected = secret && macOf(secret, ['called', authorization, address])
    if (expected !== undefined && mac.length === expected.length) {
      if (timingSafeEqual(Buffer.from(expected, 'hex'), Buffer.from(mac, 'hex'))) return address
    }
    throw refused('the address that it was sent to is not signed')
  }

  /** Rejects a replayed nonce, and remembers a new one for at least as long as its signature stays valid. */
  #spend(nonce: string, nowMs: number): void {
    if (Math.abs(nowMs - this.#rotatedMs) > 2 * SIGNATURE_WINDOW_MS) {
      this.#older = this.#recent
      this.#recent = new Set()
      this.#rotatedMs = nowMs
    }
    if (this.#recent.has(nonce) || this.#older.has(nonce)) throw refused('it was sent before')
    if (this.#recent.size >= MAX_NONCES) throw refused('too many signed requests; try again later')
    this.#recent.add(nonce)
  }
}

function macOf(secret: Secret, parts: readonly string[]): string {
  return createHmac('sha256', secret.key).update(parts.join('\n')).digest('hex')
}

function refused(why: string) {
  return skerryError('UNAUTHENTICATED', why, true)
}
