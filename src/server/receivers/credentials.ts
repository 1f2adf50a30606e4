// Errors name a line by its number, since its text is secret.
import { readSecretFile } from '../access/secret-file.ts'

/** The least that Standard Webhooks allows. */
const MIN_SECRET_BYTES = 24

const OWN_HEADERS = /^(webhook-(id|timestamp|signature)|content-(length|type)|transfer-encoding)$/

export function readSecrets(file: string): Buffer[] {
  const secrets = linesOf(file).map(([number, line]) => {
    const secret = Buffer.from(/^whsec_([A-Za-z\d+/]+={0,2})$/.exec(line)?.[1] ?? '', 'base64')
    if (secret.length >= MIN_SECRET_BYTES) return secret
    throw new Error(
      `line ${number} must be whsec_ and at least ${MIN_SECRET_BYTES} bytes in base64`,
    )
  })
  if (secrets.length === 0) throw new Error('it has no secret')
  return secrets
}

export function readHeaders(file: string | undefined): Record<string, string> {
  const headers = new Map<string, string>()
  for (const [number, line] of file === undefined ? [] : linesOf(file)) {
    const [, written, value] = /^([\w.-]+):\s*([ -~]+)$/.exec(line) ?? []
    const name = written?.toLowerCase()
    if (!name || !value) throw new Error(`line ${number} must be 'Name: value' in ASCII`)
    if (OWN_HEADERS.test(name) || headers.has(name))
      throw new Error(`line ${number} names a header that is already set`)
    headers.set(name, value)
  }
  return Object.fromEntries(headers)
}

function linesOf(file: string): (readonly [number: number, line: string])[] {
  return readSecretFile(file)
    .split(/\r\n?|\n/)
    .map((line, index) => [index + 1, line.trim()] as const)
    .filter(([, line]) => line !== '' && !line.startsWith('#'))
}
