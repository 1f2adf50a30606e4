import { createCipheriv, scrypt, timingSafeEqual } from 'node:crypto'

/** A password hash that another system has made. */
export interface ForeignHash {
  /** The algorithm and its cost. All hashes of one scheme take the same time. */
  readonly scheme: string
  /** Runs in Node's thread pool. */
  matches(password: string): Promise<boolean>
}

interface ScryptCost {
  readonly N: number
  readonly r: number
  readonly p: number
}

const MAX_HASH_LENGTH = 512

/** About a second on one core. */
const MAX_BCRYPT_COST = 14
const MIN_BCRYPT_COST = 4

/** The most of N × r × p, which takes 128 MiB. */
const MAX_SCRYPT_WORK = 2 ** 20
const MAX_SCRYPT_R = 32
const MAX_SCRYPT_P = 16

/** A shorter key would match wrong passwords. */
const MIN_KEY_BYTES = 16

const BASE64 = '([\\w+/=-]*)'
const BCRYPT = /^\$2[aby]\$(\d\d)\$[./A-Za-z\d]{53}$/
const BETTER_AUTH = /^([\da-f]{32}):([\da-f]{128})$/
const PHC = new RegExp(String.raw`^\$scrypt\$(l?n)=(\d+),r=(\d+),p=(\d+)\$${BASE64}\$${BASE64}$`)
const FIREBASE = new RegExp(
  String.raw`^\$fbscrypt\$v=1,n=(\d+),r=(\d+),p=(\d+),ss=${BASE64},sk=${BASE64}\$${BASE64}\$${BASE64}$`,
)

/** The package is native code, which a bundled server lacks. So only nodes with such hashes load it. */
const loadBcrypt = () => import('bcrypt')

/** Rejects if this process can't check the hash. */
export async function loadCodeFor(hash: string): Promise<void> {
  if (BCRYPT.test(hash)) await loadBcrypt()
}

/** Parses a hash, or returns why it is unusable. The reason never quotes the text, which may be a plain password. */
export function parseHash(text: string): ForeignHash | string {
  if (text.length > MAX_HASH_LENGTH) return `its hash has more than ${MAX_HASH_LENGTH} characters`
  const hash = parseBcrypt(text) ?? parseBetterAuth(text) ?? parsePhc(text) ?? parseFirebase(text)
  if (hash !== undefined) return hash
  if (/^\$(2[aby]|scrypt|fbscrypt)\$/.test(text)) return 'its hash is incomplete or malformed'
  return 'its password is not a bcrypt or scrypt hash in a known form; leave it empty, and have the user reset it'
}

function parseBcrypt(text: string): ForeignHash | string | undefined {
  const [, digits] = BCRYPT.exec(text) ?? []
  if (digits === undefined) return undefined
  const cost = Number(digits)
  if (cost < MIN_BCRYPT_COST || cost > MAX_BCRYPT_COST)
    return `its bcrypt cost is ${cost}, and must be from ${MIN_BCRYPT_COST} to ${MAX_BCRYPT_COST}`
  return {
    scheme: `bcrypt with cost ${cost}`,
    // The three prefixes name one algorithm, but the package does not know PHP's `$2y$`.
    matches: async (password) => (await loadBcrypt()).compare(password, `$2b$${text.slice(4)}`),
  }
}

function parseBetterAuth(text: string): ForeignHash | string | undefined {
  const [, salt, hex] = BETTER_AUTH.exec(text) ?? []
  if (salt === undefined) return undefined
  const cost = { N: 16_384, r: 16, p: 1 }
  const key = Buffer.from(hex!, 'hex')
  return scryptHash(cost, key, (password) =>
    derive(password.normalize('NFKC'), Buffer.from(salt), key.length, cost),
  )
}

function parsePhc(text: string): ForeignHash | string | undefined {
  const [, name, n, r, p, salt, encoded] = PHC.exec(text) ?? []
  if (name === undefined) return undefined
  const cost = { N: name === 'ln' ? 2 ** Number(n) : Number(n), r: Number(r), p: Number(p) }
  const key = decode(encoded!)
  return scryptHash(cost, key, (password) => derive(password, decode(salt!), key.length, cost))
}

/** Firebase's hash is the project's signer key, encrypted with the key that scrypt derives. */
function parseFirebase(text: string): ForeignHash | string | undefined {
  const [, n, r, p, separator, signer, salt, encoded] = FIREBASE.exec(text) ?? []
  if (n === undefined) return undefined
  const cost = { N: 2 ** Number(n), r: Number(r), p: Number(p) }
  const expected = decode(encoded!)
  if (expected.length !== decode(signer!).length)
    return "its hash does not fit Firebase's signer key"
  return scryptHash(cost, expected, async (password) => {
    const key = await derive(password, Buffer.concat([decode(salt!), decode(separator!)]), 32, cost)
    return createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(decode(signer!))
  })
}

function scryptHash(
  { N, r, p }: ScryptCost,
  expected: Buffer,
  compute: (password: string) => Promise<Buffer>,
): ForeignHash | string {
  const scheme = `scrypt with N=${N}, r=${r}, p=${p}`
  if (N * r * p > MAX_SCRYPT_WORK || r > MAX_SCRYPT_R || p > MAX_SCRYPT_P)
    return `its ${scheme} is too costly; the most is N × r × p = ${MAX_SCRYPT_WORK}, r=${MAX_SCRYPT_R} and p=${MAX_SCRYPT_P}`
  // These are the rules of RFC 7914.
  const isValid = N > 1 && Number.isInteger(Math.log2(N)) && N < 2 ** (16 * r) && p > 0
  if (!isValid || expected.length < MIN_KEY_BYTES) return 'its hash is incomplete or malformed'
  return { scheme, matches: async (password) => timingSafeEqual(await compute(password), expected) }
}

function derive(password: string, salt: Buffer, bytes: number, cost: ScryptCost): Promise<Buffer> {
  const options = { ...cost, maxmem: 2 * 128 * MAX_SCRYPT_WORK }
  return new Promise((resolve, reject) =>
    scrypt(password, salt, bytes, options, (error, key) => (error ? reject(error) : resolve(key))),
  )
}

function decode(base64: string): Buffer {
  return Buffer.from(base64, 'base64')
}
