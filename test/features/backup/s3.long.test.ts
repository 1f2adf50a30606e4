import { randomBytes, randomUUID } from 'node:crypto'
import { readFileSync, rmSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { mapInParallel } from '../../../src/features/backup/continuous/bucket.ts'
import { S3Bucket } from '../../../src/features/backup/server/s3-bucket.ts'
import { run, scratchDir, SkerryCommand } from '../../cli/command.ts'
import { blocks, isNamed } from '../../guides/blocks.ts'
import { freePort } from '../../support/free-port.ts'
import { BUCKET, S3Server, whyNoS3 } from '../../support/s3-server.ts'
import { createKeyPair, restoreFrom } from './continuous.ts'

const noS3 = whyNoS3()
let s3: S3Server

beforeAll(async () => {
  if (noS3 === undefined) s3 = await S3Server.start()
})
afterAll(() => (noS3 === undefined ? s3.stop() : undefined))
beforeEach((context) => context.skip(noS3 !== undefined, noS3))

const createAddress = () => `s3://${BUCKET}/apps/${randomUUID()}`

async function serve(flags: string[], env: Record<string, string>) {
  const command = new SkerryCommand(['serve', '--json', '--port=0', ...flags], env)
  const { url } = JSON.parse(await command.firstLine()) as { url: string }
  const readBehind = async () =>
    Number(
      /^skerry_backup_behind_seconds (.+)/m.exec(await (await fetch(`${url}/metrics`)).text())![1],
    )
  const post = async (
    path: string,
    body: string | Uint8Array<ArrayBuffer>,
    type = 'application/json',
  ) =>
    (
      await fetch(`${url}/${path}`, { method: 'POST', body, headers: { 'content-type': type } })
    ).text()
  return { command, url, post, sent: () => expect.poll(readBehind).toBe(0) }
}

test("an S3 server keeps an object's note, and leaves its bytes alone", async () => {
  const bucket = new S3Bucket(createAddress(), s3.environment())
  try {
    const note = '0123456789abcdef.2.m5x1 fedcba9876543210.1.m5x0 sig_na-ture'
    await bucket.put('log/1', Buffer.from('first'))
    await bucket.put('log/2', Buffer.from('second'), note)
    expect([await bucket.getNote('log/1'), await bucket.getNote('log/2')]).toEqual([
      undefined,
      note,
    ])
    expect(String(await bucket.get('log/2'))).toBe('second')
  } finally {
    bucket.close()
  }
})

test('a killed node returns from an S3 server with its entries and files, and does not start empty', async () => {
  const { encryptTo, identity } = await createKeyPair()
  const to = createAddress()
  const data = scratchDir()
  const flags = ['--data', data, '--backup-to', to, '--backup-encrypt-to', encryptTo]
  const node = await serve(flags, s3.environment())
  await node.sent()
  const video = randomBytes(20 * 2 ** 20)
  await node.post('jobs/1', await node.post('_skerry/files', video, 'video/mp4'))
  expect((await run(['backup', '--now', '--url', node.url])).stdout).toBe(`${to}\n`)
  await node.post('jobs/2', '{}')
  await node.sent()
  node.command.kill('SIGKILL')
  await node.command.ending()
  rmSync(data, { recursive: true })

  expect((await run(['serve', ...flags], s3.environment())).stderr).toContain('SKERRY_EMPTY_START:')
  const restored = await restoreFrom(to, ['--identity', identity], s3.environment('reader'))
  const { state, url } = await restored.open()
  expect(await state.keys('jobs/*')).toEqual(['jobs/1', 'jobs/2'])
  expect(video.equals(await (await fetch(`${url}/_skerry/files/jobs/1`)).bytes())).toBe(true)
})

test("the manual's two commands work", async () => {
  const { encryptTo, identity } = await createKeyPair()
  const cwd = scratchDir()
  const [serving, restoring] = blocks
    .find((block) => isNamed(block, ['docs/operate/backup.md', '--backup-to', '']))!
    .code.replaceAll('s3://my-bucket/app', createAddress())
    .replace('age1…', encryptTo)
    .replace('backup.key', identity)
    .replaceAll(/(\.\/restored|tokens\.json)/g, `${cwd}/$1`)
    .split('\n')
    .map((line) => line.split(' ').slice(1))
  const tokenFile = `${cwd}/old.json`
  const { stdout: token } = await run([
    'token',
    'add',
    'watch',
    '--monitor',
    '--token-file',
    tokenFile,
  ])
  const flags = [...serving!.slice(1), '--data', `${cwd}/old`, '--token-file', tokenFile]
  const node = await serve(flags, s3.environment())
  await expect
    .poll(
      async () => (await run(['status', '--url', node.url], { SKERRY_TOKEN: token.trim() })).stdout,
    )
    .toMatch(/has every write|"behindMs":0/)
  expect(await run(restoring!, s3.environment())).toMatchObject({ code: 0 })
  expect(readFileSync(`${cwd}/tokens.json`)).toEqual(readFileSync(tokenFile))
})

test('a restore outlasts a listing and a download that fail once', async () => {
  const to = createAddress()
  const flags = ['--data', scratchDir(), '--backup-to', to, '--backup-unencrypted']
  const node = await serve(flags, s3.environment())
  await node.post('jobs/1', await node.post('_skerry/files', 'a photo', 'image/jpeg'))
  await node.sent()
  const env = s3.environment()
  const failing = new Set([/prefix=[^&]*files/, /\/log\//])
  const busy = createServer(({ url, headers }, answer) => {
    const due = [...failing].find((pattern) => pattern.test(url!))
    if (due && failing.delete(due)) return void answer.writeHead(503).end()
    request(env.AWS_ENDPOINT_URL + url!, { headers }, (real) =>
      real.pipe(answer.writeHead(real.statusCode!)),
    ).end()
  })
  const port = await freePort()
  busy.listen(port, '127.0.0.1')
  onTestFinished(() => void busy.close())
  const restored = await restoreFrom(to, [], {
    ...env,
    AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
  })
  expect([restored.code, failing.size]).toEqual([0, 0])
})

test('a listing follows its pages, and a missing object is no error', async () => {
  const bucket = new S3Bucket(createAddress(), s3.environment())
  onTestFinished(() => bucket.close())
  const names = Array.from({ length: 1100 }, (_, at) => `log/${String(at).padStart(4, '0')}`)
  await mapInParallel([...names, 'run.json'], (name) => bucket.put(name, Buffer.from(name)))
  expect(await bucket.list('')).toEqual(['log/', 'run.json'])
  expect(await bucket.list('log/')).toEqual(names)
  expect(await bucket.list('log/', 'log/1097')).toEqual(names.slice(1098))
  await bucket.delete('run.json')
  await bucket.delete('run.json')
  expect([await bucket.get('run.json'), await bucket.list('nothing/')]).toEqual([undefined, []])
})

test.for<[string, Record<string, string>, string, string?]>([
  ['an unknown key', { AWS_ACCESS_KEY_ID: 'hunter2' }, 'does not know the key'],
  ['a wrong secret', { AWS_SECRET_ACCESS_KEY: 'hunter2' }, 'AWS_SECRET_ACCESS_KEY does not belong'],
  ['a missing bucket', {}, 'no such bucket', 's3://misspelt/app'],
  [
    'a missing permission',
    { AWS_ACCESS_KEY_ID: 'reader-id', AWS_SECRET_ACCESS_KEY: 'reader-secret' },
    'PUT with 403 AccessDenied',
  ],
])(
  '%s is named in the log and the status, without a secret',
  async ([, wrong, cause, to = createAddress()]) => {
    const data = scratchDir()
    const first = await serve(['--data', data], {})
    first.command.kill('SIGTERM')
    await first.command.ending()
    const flags = ['--data', data, '--backup-to', to, '--backup-unencrypted']
    const node = await serve(flags, { ...s3.environment(), ...wrong })
    await node.command.logs(cause)
    const readStatus = async () => (await fetch(`${node.url}/_skerry/status`)).text()
    await expect.poll(readStatus, { interval: 500 }).toContain(cause)
    const status = await readStatus()
    node.command.kill('SIGTERM')
    expect(status + (await node.command.ending()).stderr).not.toMatch(/hunter2|-secret/)
  },
)

test.for(['refuses the connection', 'answers with a page'])(
  'a node without data does not start if the bucket %s',
  async (fault) => {
    const port = await freePort()
    const portal = createServer((_, answer) => answer.end('<html>Please sign in</html>'))
    if (fault === 'answers with a page') portal.listen(port, '127.0.0.1')
    onTestFinished(() => void portal.close())
    const flags = ['--data', scratchDir(), '--backup-to', createAddress(), '--backup-unencrypted']
    const env = { ...s3.environment(), AWS_ENDPOINT_URL: `http://127.0.0.1:${port}` }
    expect((await run(['serve', ...flags], env)).stderr).toMatch(
      /EMPTY_START_UNCHECKED.*skerry restore/,
    )
  },
)
