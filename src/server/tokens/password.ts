import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { skerryError } from '../../core/errors.ts'

/** The work of scrypt: `2 ** ln` blocks of 1 KiB, `p` times over. */
export interface PasswordCost {
  readonly ln: number
  readonly p: number
}

/** One of the settings that OWASP recommends. It takes 32 MiB. */
const COST: PasswordCost = { ln: 15, p: 3 }

const BLOCK_SIZE = 8
const SALT_BYTES = 16
const HASH_BYTES = 32

/** Room for the highest cost that {@link PASSWORD_HASH} allows. Node's default is just too small for {@link COST}. */
const MAX_MEMORY_BYTES = 256 * 1024 * 1024

const MIN_PIN_LENGTH = 4
const MIN_PASSWORD_LENGTH = 8
const MAX_PASSWORD_LENGTH = 256

/** A hash in the PHC string format. `pin=1` marks that of a PIN, so that the token file can limit its use. */
export const PASSWORD_HASH =
  /^\$scrypt\$ln=([1-9]|1[0-7]),r=8,p=([1-9]|10)(,pin=1)?\$([A-Za-z0-9+/]{22})\$([A-Za-z0-9+/]{43})$/

/**
 * Makes the field `password` of a user in a token file. A password of digits only, or of fewer than eight
 * characters, is marked as a PIN.
 * @param cost lower it in tests only
 * @throws SKERRY_PASSWORD_INVALID unless it is one line of 4 to 256 characters
 * @example const ada = { name: 'ada', roles: ['driver'], at: ['north/*'], password: await hashPassword(typed) }
 */
export async function hashPassword(password: string, cost = COST): Promise<string> {
  const { length } = [...password]
  if (length < MIN_PIN_LENGTH || length > MAX_PASSWORD_LENGTH || /[\r\n]/.test(password)) {
    throw skerryError('PASSWORD_INVALID', MIN_PIN_LENGTH, MAX_PASSWORD_LENGTH)
  }
  const pin = length < MIN_PASSWORD_LENGTH || /^\p{Nd}+$/u.test(password) ? ',pin=1' : ''
  const salt = randomBytes(SALT_BYTES)
  const parts = [salt, await derive(password, salt, cost)].map((bytes) =>
    bytes.toString('base64').replaceAll('=', ''),
  )
  return `$scrypt$ln=${cost.ln},r=${BLOCK_SIZE},p=${cost.p}${pin}$${parts.join('$')}`
}

/** True if `hash` was made of this password. `hash` must match {@link PASSWORD_HASH}. */
export async function isPassword(password: string, hash: string): Promise<boolean> {
  const [, ln, p, , salt, expected] = PASSWORD_HASH.exec(hash)!
  const cost = { ln: Number(ln), p: Number(p) }
  const derived = await derive(password, Buffer.from(salt!, 'base64'), cost)
  return timingSafeEqual(derived, Buffer.from(expected!, 'base64'))
}

export function isPinHash(hash: string): boolean {
  return hash.includes(',pin=1$')
}

/** Thirty-two zero bytes, to which no known password hashes. */
const NO_KEY = 'A'.repeat(43)

/** The hash of a user who has yet to set a password. A check against it takes the usual time. */
export function unusableHash(cost = COST): string {
  const salt = randomBytes(SALT_BYTES).toString('base64').replaceAll('=', '')
  return `$scrypt$ln=${cost.ln},r=${BLOCK_SIZE},p=${cost.p}$${salt}$${NO_KEY}`
}

export function credentialOf(hash: string): 'password' | 'PIN' | 'none' {
  if (hash.endsWith(NO_KEY)) return 'none'
  return isPinHash(hash) ? 'PIN' : 'password'
}

function derive(password: string, salt: Buffer, { ln, p }: PasswordCost): Promise<Buffer> {
  const options = { N: 2 ** ln, r: BLOCK_SIZE, p, maxmem: MAX_MEMORY_BYTES }
  return new Promise((resolve, reject) => {
    // Keyboards differ in how they compose accented letters.
    scrypt(password.normalize('NFKC'), salt, HASH_BYTES, options, (error, key) =>
      error ? reject(error) : resolve(key),
    )
  })
}
