import type { TokenFile } from './schema.ts'
import { digestOf } from './token-file.ts'

/** Matches a string, which may look like a comment, or else a comment. People comment out a line to revoke it. */
const STRING_OR_COMMENT = /("(?:[^"\\\n]|\\.)*")|\/\/.*|#.*|\/\*[\s\S]*?\*\//g

/** Matches the escapes that some programs write for `/`, `+` and `=`. */
const ESCAPE = /\\\/|\\u[0-9a-fA-F]{4}/g

/** Matches the NUL bytes beside an ASCII letter in UTF-16 or UTF-32. A crash leaves longer runs. */
const PADDING = /(?<!\0)\0{1,3}(?!\0)/g

/** Matches a name, a token, a digest or the hash of a password. */
const WORD = /\$scrypt\$[^"'\s]+|[\w.~+/-]+=*/g

/**
 * Returns what still counts of a valid token file after it has been replaced by a broken text: the tokens and users
 * whose secret or hash is in that text. So a typo neither locks anybody out nor undoes a revocation.
 * @returns undefined if the text is no edit: the file was cut to nothing, or is damaged
 */
export function keepStillListed(valid: TokenFile, bytes: Buffer): TokenFile | undefined {
  // Secrets and hashes are ASCII, so they can be found in a file that was refused for its encoding.
  const broken = bytes.toString().replace(PADDING, '')
  if (broken.trim() === '' || broken.includes('\0')) return undefined
  const plain = broken
    .replace(STRING_OR_COMMENT, '$1')
    .replace(ESCAPE, (escape) => JSON.parse(`"${escape}"`) as string)
  const words = new Set(plain.match(WORD))
  const { tokens = [], people = [], anonymous, claims, ...rest } = valid
  return {
    ...rest,
    tokens: tokens.filter((one) => words.has(one.token ?? one.sha256!) || words.has(digestOf(one))),
    people: people.filter(({ password }) => words.has(password)),
    ...(anonymous && words.has('anonymous') && { anonymous }),
    ...(claims && words.has('claims') && { claims }),
  }
}
