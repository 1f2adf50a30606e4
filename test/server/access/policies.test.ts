import { chmod, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { expect, test, vi } from 'vitest'
import { NODE_HEADER } from '../../../src/core/headers.ts'
import { EVERYONE, type Principal } from '../../../src/server/access/access.ts'
import { addressOf, clientOf } from '../../../src/server/access/client.ts'
import { HostPolicy } from '../../../src/server/access/host.ts'
import { OriginPolicy } from '../../../src/server/access/origin.ts'
import { isNode } from '../../../src/server/access/policy.ts'
import {
  readSecretFile,
  shownName,
  warnIfReadable,
  warnIfWritable,
} from '../../../src/server/access/secret-file.ts'
import { assertMayTest } from '../../../src/server/rest/batch.ts'
import { calledAddress, namesIn, OwnNames } from '../../../src/server/trust/names.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { peerHeaders } from '../../../src/server/trust/credentials.ts'
import { readSecrets } from '../../../src/sync/trust/secrets.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { refusal } from '../client.ts'
import { directory } from '../directory.ts'
import { containing, logbook } from '../logbook.ts'
import { runningNode } from '../running.ts'

test.each([
  ['127.0.0.1', [], 'own.example', false],
  ['127.0.0.1', ['Proxy.example.'], 'proxy.example', true],
  ['0.0.0.0', [], 'any.example', true],
  ['shop.example', ['proxy.example'], 'shop.example:80', true],
  ['0.0.0.0', ['proxy.example'], '[2001:db8::1]:80', true],
  ['0.0.0.0', ['proxy.example'], 'notlocalhost', false],
])(
  'a node on %s that allows %j accepts the host %s, at each request: %s',
  (host, allowed, asked, isTaken) => {
    const policy = new HostPolicy(host, allowed, ['own.example'])
    for (let times = 0; times < 2; times++) {
      if (isTaken) policy.assertPermitted(asked)
      else expect(() => policy.assertPermitted(asked)).toThrow(asked)
    }
  },
)

test('a socket is refused under a foreign host name, as a request is', async () => {
  const { url } = await runningNode()
  for (const path of ['a', '_skerry/live?protocol=2', '_skerry/link'])
    expect(await refusal(url, path, { host: 'other.example' })).toEqual({
      status: 403,
      code: 'SKERRY_HOST_REFUSED',
    })
})

test('a preflight may be cached for ten minutes, and a page of the node itself needs no CORS', async () => {
  const { app } = await runningNode({ allowedOrigins: ['https://app.example'] })
  const ask = (method: 'GET' | 'OPTIONS', origin: string) =>
    app.inject({
      method,
      url: '/a/*',
      headers: { origin, host: 'localhost', 'access-control-request-method': 'GET' },
    })
  expect((await ask('OPTIONS', 'https://app.example')).headers['access-control-max-age']).toBe(
    '600',
  )
  expect((await ask('GET', 'https://app.example')).body).toBe('[]')
  expect((await ask('GET', 'https://other.example')).body).toBe('[]')
  expect((await ask('GET', 'http://localhost')).headers).not.toHaveProperty(
    'access-control-allow-origin',
  )
  expect(new OriginPolicy([]).permits('http://shop', 'SHOP')).toBe(true)
})

test('a node identifies itself in its responses, but not to a caller that it refuses', async () => {
  const secretFile = `${await directory()}/secret`
  await writeFile(secretFile, 's'.repeat(32))
  const { app } = await runningNode({ id: 'shop', secretFile })
  const named = async (headers: Record<string, string>) =>
    (await app.inject({ url: '/a', headers })).headers[NODE_HEADER]
  expect([await named({}), await named({ authorization: 'Skerry-HMAC x' })]).toEqual([
    'shop',
    undefined,
  ])
})

test('a secret file that others can write is logged, and one that breaks shows in the status', async () => {
  const [env, secretFile, { logger, lines }] = [
    new VirtualEnv(),
    `${await directory()}/secret`,
    logbook(),
  ]
  await writeFile(secretFile, 's'.repeat(32))
  await chmod(secretFile, 0o602)
  const node = await runningNode({ secretFile, logger }, env)
  expect(lines).toEqual([['warn', containing('chmod go-w'), { file: secretFile, mode: '602' }]])
  await writeFile(secretFile, 'short')
  const errors = () => (env.advance(1000), node.status().accessErrors)
  await expect.poll(errors, { interval: 5 }).toEqual([containing('secretFile')])
})

test.each([
  [0o740, ['chmod 700']],
  [0o701, ['chmod 700']],
  [0o720, ['chmod go-w']],
  [0o700, []],
])('the mode %d gets the advice %j', async (mode, advice) => {
  const [dir, { logger, lines }] = [await directory(), logbook()]
  await chmod(dir, mode)
  for (const warn of [warnIfReadable, warnIfWritable])
    for (const path of [dir, `${dir}/gone`]) warn(path, logger)
  expect(lines.map(([, message]) => message)).toEqual(advice.map(containing))
})

test('the name of a secret file is shown only if such a file exists', async () => {
  const dir = await directory()
  await writeFile(`${dir}/file`, '')
  const shown = (file: string) => {
    try {
      return readSecretFile(file)
    } catch (error) {
      return shownName(file, error)
    }
  }
  expect([`${dir}/file/secret`, `${dir}/${'x'.repeat(300)}`, dir].map(shown)).toEqual([
    '…',
    '…',
    dir,
  ])
})

const holder = (...permissions: string[]): Principal => ({
  ...{ name: 'ada', authenticated: true, anonymous: false },
  may: (verb, path) => permissions.includes(`${verb} ${path}`),
})

test('a caller is a peer only with credentials and the permission to link, and is counted by name only with credentials', () => {
  expect([EVERYONE, holder(), holder('admin link')].map(isNode)).toEqual([false, false, true])
  const clients = [holder(), EVERYONE].flatMap((caller) =>
    ['192.0.2.1', '192.0.2.2'].map((ip) => clientOf(caller, ip)),
  )
  expect(new Set(clients).size).toBe(3)
  expect(addressOf('1::3:4:5:6:7:8')).toBe('1:0:3:4::/64')
})

test('a JSON Patch needs the permission to read if an escape could hide a test, and no other form does', () => {
  const patch = { path: 'a', data: '[{"op":"\\u0074est"}]', form: 'json-patch' } as const
  expect(() => assertMayTest(holder(), patch)).toThrow('read')
  assertMayTest(holder('read a'), patch)
  assertMayTest(holder(), { ...patch, form: 'merge' })
})

test('signatures name an address by host and port, and a node knows its own', () => {
  const urls = ['wss://Shop/a', 'https://shop', 'ws://shop', 'http://[::1]:7/a', 'shop:7']
  expect(urls.map(calledAddress)).toEqual(['shop:443', 'shop:443', 'shop:80', '[::1]:7', 'shop:7'])
  expect(namesIn([undefined, 'https://Shop:7'])).toEqual(['shop', hostname()])
  const names = new OwnNames({ host: 'Shop', advertised: [undefined, 'proxy:9'], allowedHosts: [] })
  names.listening(7)
  expect(['shop:7', 'proxy:9', 'other:9'].map((address) => names.has(address))).toEqual([
    true,
    true,
    false,
  ])
})

test('a signed write of data is refused with another body, whether that has a length or comes in chunks', async () => {
  const [secretFile, text] = [`${await directory()}/secret`, 's'.repeat(32)]
  await writeFile(secretFile, text)
  const { url } = await runningNode({ secretFile })
  const secrets = { current: () => readSecrets(text) } as never
  const sign = peerHeaders(machineEnv, { tokenFile: undefined, secrets })
  const statuses: number[] = []
  for (const sent of ['1', '2']) {
    for (const body of [sent, new Blob([sent]).stream()]) {
      const headers = sign({ url, method: 'POST', path: '/a', body: '1' })
      statuses.push(
        (await fetch(`${url}/a`, { method: 'POST', headers, body, duplex: 'half' })).status,
      )
    }
  }
  expect(statuses).toEqual([200, 200, 401, 401])
})

test('a refused origin is logged once, with the option that allows it', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const { app } = await runningNode({ logger, allowedOrigins: ['https://app.example'] })
  logger.warn.mockClear()
  for (const origin of ['http://localhost:5173', 'https://app.example', 'http://localhost'])
    for (const method of ['GET', 'POST'] as const)
      await app.inject({ method, url: '/a', headers: { origin, host: 'localhost' } })
  expect(logger.warn.mock.calls).toEqual([
    [{ origin: 'http://localhost:5173' }, expect.stringContaining('--allowed-origin')],
  ])
})

test('at most 100 refused origins are logged in an hour', () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  let nowMs = 0
  const policy = new OriginPolicy([], logger, () => nowMs)
  for (let n = 0; n < 200; n++) policy.permits(`http://${n}.example`, 'node')
  expect(logger.warn).toHaveBeenCalledTimes(100)
  nowMs = 3_600_000
  policy.permits('http://0.example', 'node')
  expect(logger.warn).toHaveBeenCalledTimes(101)
})
