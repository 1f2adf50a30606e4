import { execFile, spawnSync } from 'node:child_process'
import { copyFileSync, writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { generate } from 'selfsigned'
import { onTestFinished } from 'vitest'
import { LinkProxy } from '../../src/testing/proxy.ts'
import { scratchDir } from '../cli/command.ts'
import { createKeyPair } from '../features/backup/continuous.ts'
import { read } from '../repo/sources.ts'
import { freePort } from '../support/free-port.ts'
import { startMailServer } from '../support/mail-server.ts'
import { BUCKET, S3Server } from '../support/s3-server.ts'
import { background, newProject } from './project.ts'

const BLOCKS = Array.from(
  read('docs/operate/production.md').matchAll(/```bash\n(.*?)```/gs),
  ([, code]) => code!,
)

const CLI = 'node_modules/.bin/skerry'
const VENDORED_CLI = 'node vendor/skerry/dist/src/cli/main.js'

export const hasCaddy = () => spawnSync('caddy', ['version']).status === 0

/** The last shell block of "Go to production" that has this text. The way without Docker comes last. */
export function step(text: string): string {
  const block = BLOCKS.findLast((code) => code.includes(text))
  if (block === undefined) throw new Error(`the manual has no block with ${text}`)
  return block
}

/** Starts an S3 server behind a line that a test can cut. */
async function startBucket() {
  const s3 = await S3Server.start()
  onTestFinished(() => s3.stop())
  const line = await LinkProxy.open(s3.environment().AWS_ENDPOINT_URL)
  onTestFinished(() => line.close())
  const variables = { ...s3.environment(), AWS_ENDPOINT_URL: line.url }
  return { line, variables }
}

/**
 * Takes a new project through the manual's steps up to HTTPS, with a real Caddy, mail server and S3 server.
 * @param adapt changes the project in that folder before it is built
 */
export async function deploy(starter: string, adapt?: (cwd: string) => void) {
  const [cwd, disks, smtp] = [await newProject(starter), scratchDir(), await startMailServer()]
  adapt?.(cwd)
  const bucket = await startBucket()
  const { encryptTo, identity } = await createKeyPair()
  copyFileSync(identity, `${cwd}/backup.key`)
  const [port, url] = [await freePort(), `https://localhost:${await freePort()}`]
  const bash = (code: string) =>
    promisify(execFile)('bash', ['-ec', `sudo() { "$@"; }\n${code}`], { cwd })
  // The project has the packages of this repository, which `npm ci` would replace.
  const shell = (code: string) =>
    bash(`${step('owner=')}\n${code}`.replace('npm ci && ', '').replace(CLI, VENDORED_CLI))

  await bash(
    step('cat > .env')
      .replace('https://app.example.com', url)
      .replace('/srv/app', `${disks}/data`)
      .replace('my-bucket', BUCKET)
      .replace('age1...', encryptTo)
      .replace(/^(AWS_\w+)=.*/gm, (_, name: keyof typeof bucket.variables) => {
        return `${name}=${bucket.variables[name]}`
      })
      .replace(/smtps:.*/, `${smtp.url}\nPORT=${port}\nSKERRY_URL=http://127.0.0.1:${port}`),
  )
  await shell(step('npm run build'))

  // Caddy stays on loopback, and asks nobody for a certificate.
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'localhost' }], {
    keyType: 'ec',
    extensions: [{ name: 'subjectAltName', altNames: [{ type: 2, value: 'localhost' }] }],
  })
  writeFileSync(`${disks}/tls.pem`, cert + '\n' + key)
  const site = read('starters/shared/Caddyfile').replace(
    '{$PUBLIC_URL} {',
    () => `{$PUBLIC_URL} {\nbind 127.0.0.1\ntls ${disks}/tls.pem ${disks}/tls.pem`,
  )
  writeFileSync(`${cwd}/Caddyfile`, site.replace(/^\{$/m, '{\nadmin off\nauto_https off'))
  const env = { HOME: disks, XDG_CONFIG_HOME: disks, XDG_DATA_HOME: disks }
  const command = step('caddy run').trim().split(' ')
  const caddy = await background(command, /serving initial/, { cwd, env })

  const logs: (() => string)[] = []
  let app: Awaited<ReturnType<typeof background>>
  async function start(): Promise<void> {
    app = await background(step('--env-file').trim().split(' '), /listening/, { cwd })
    logs.push(app.output)
  }
  await start()
  return {
    ...{ cwd, url, shell, start, mailbox: smtp.mailbox, cert },
    bucketLine: bucket.line,
    stop: (signal = 'SIGTERM') => app.kill(signal),
    proxyLog: caddy.output,
    log: () => logs.map((output) => output()).join(''),
  }
}
