// What a node needs on a server. vendor/skerry/docs/operate/production.md explains the settings.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pino } from 'pino'
import type { Server, ServerOptions } from 'skerry'

// Some editors begin a file with a byte order mark, which Node reads as part of the first name in `.env`.
if (Object.keys(process.env).some((name) => name.startsWith('\uFEFF'))) {
  console.error('Save .env as UTF-8 without a byte order mark, which hides its first setting.')
  process.exit(1)
}

/** Returns a variable of the environment. Ends the process if it is missing, or does not match. */
export function setting(name: string, meaning: string, form = /./): string {
  const value = process.env[name] ?? ''
  if (form.test(value)) return value
  console.error(`Set ${name} to ${meaning}.`)
  process.exit(1)
}

/** Reads the settings that every app has, and writes the token file. Only its own users need `roles`. */
export function productionSettings(roles: object = {}) {
  const url = setting(
    'PUBLIC_URL',
    'the address of the app, in lower case and without a path, such as https://app.example.com',
    /^https:\/\/[a-z\d.-]+(:\d+)?$/,
  )
  const folder = setting('DATA_DIR', 'the folder for the data')
  const backup = readBackupSettings()
  const token = setting('SKERRY_TOKEN', "the operator's token: openssl rand -hex 32", /^\S{32,}$/)
  const { HOST, PORT } = process.env
  const tokenFile = join(folder, 'tokens.json')
  writeTokenFile(tokenFile, roles, token)
  const options = {
    host: HOST || '127.0.0.1',
    port: Number(PORT || 8800),
    allowedHosts: [new URL(url).hostname],
    data: join(folder, 'node'),
    tokenFile,
    logger: pino(),
    backup,
  } satisfies ServerOptions
  return { url, options }
}

/** The node reads the AWS_* variables of a bucket itself. */
function readBackupSettings() {
  const { BACKUP_TO, BACKUP_KEY, BACKUP_KEEP_FOR, BACKUP_DIR, BACKUP_EVERY, BACKUP_KEEP } =
    process.env
  if (BACKUP_TO || !BACKUP_DIR) {
    setting('BACKUP_TO', 's3://BUCKET/PREFIX, or a folder on another disk', /^(s3:\/)?\//)
    setting('BACKUP_KEY', 'the public key that age-keygen prints', /^age1/)
  }
  return {
    to: BACKUP_TO || undefined,
    keepFor: BACKUP_KEEP_FOR || undefined,
    dir: BACKUP_DIR || undefined,
    keep: BACKUP_KEEP ? Number(BACKUP_KEEP) : undefined,
    every: BACKUP_EVERY || undefined,
    encryptTo: BACKUP_KEY || undefined,
  }
}

/** Puts this version's roles and the operator's token into the token file. Its users and other tokens stay. */
export function writeTokenFile(path: string, roles: object, operatorToken: string): void {
  const before = existsSync(path) ? readFileSync(path, 'utf8') : '{}'
  const file: { roles?: object; tokens?: { name: string }[] } = JSON.parse(before)
  const operator = {
    name: 'operator',
    sha256: createHash('sha256').update(operatorToken).digest('hex'),
    rights: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
  }
  const tokens = [operator, ...(file.tokens ?? []).filter(({ name }) => name !== operator.name)]
  const text = JSON.stringify({ ...file, roles: { ...file.roles, ...roles }, tokens }, null, 2)
  // A node must be able to start on a full disk.
  if (text === before.trim()) return
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  // The rename keeps a power cut from leaving half a file.
  writeFileSync(`${path}.new`, text, { mode: 0o600, flush: true })
  renameSync(`${path}.new`, path)
}

/** Starts the node, and stops it cleanly at Ctrl+C or a signal of the process manager. */
export async function serve(node: Server): Promise<void> {
  await node.listen()
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => node.close().then(() => process.exit()))
  }
}
