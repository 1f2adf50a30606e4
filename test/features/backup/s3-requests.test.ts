import { hash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { MissingAlarm } from '../../../src/features/backup/continuous/missing-alarm.ts'
import { S3Bucket } from '../../../src/features/backup/server/s3-bucket.ts'

// A real server gives none of these answers on demand.

type Reply = readonly [status: number, body?: string] | 'reset'

const LISTING =
  '<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>app/a</Key></Contents></ListBucketResult>'
const BYTES = Buffer.from('bytes')

const formatError = (code: string, message = '') =>
  `<?xml version="1.0"?>\n<Error><Code>${code}</Code><Message>${message}</Message></Error>`

async function openBucket(
  reply: (request: IncomingMessage) => Reply,
  { bucket = 'backups', path = '' } = {},
) {
  const requests: IncomingMessage[] = []
  const server = createServer((request, response: ServerResponse) => {
    requests.push(request.resume())
    const answer = reply(request)
    if (answer === 'reset') response.destroy()
    else response.writeHead(answer[0]).end(answer[1])
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const client = new S3Bucket(`s3://${bucket}/app`, {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    AWS_ACCESS_KEY_ID: 'the-id',
    AWS_SECRET_ACCESS_KEY: 'the/secret',
    AWS_SESSION_TOKEN: 'the-token',
  })
  onTestFinished(() => {
    client.close()
    server.close()
  })
  return { client, requests }
}

test.for<Reply[]>([
  [[503, formatError('SlowDown')]],
  [[500]],
  [[429]],
  [[200, formatError('InternalError')]],
  ['reset'],
])('a request that meets %j is repeated', async (replies) => {
  const { client, requests } = await openBucket(() => replies.shift() ?? [204])
  await client.delete('a')
  expect(requests).toHaveLength(2)
})

test('a request to a provider that stays busy fails after four tries', async () => {
  const { client, requests } = await openBucket(() => [503, formatError('SlowDown')])
  await expect(client.get('a')).rejects.toThrow('GET with 503 SlowDown')
  expect(requests).toHaveLength(4)
})

test.for([
  [formatError('AccessDenied'), '200 AccessDenied'],
  ['<!DOCTYPE html><html>Please sign in</html>', 'a web page'],
])('the answer %j is no success, despite its status 200', async ([body, cause]) => {
  const { client } = await openBucket(() => [200, body])
  await expect(client.put('a', BYTES)).rejects.toThrow(cause)
  await expect(client.get('a')).rejects.toThrow(cause)
  await expect(client.delete('a')).rejects.toThrow(cause)
  await expect(client.list('')).rejects.toThrow(cause)
})

test.for(['', 'OK', '<ListAllMyBucketsResult></ListAllMyBucketsResult>', LISTING.slice(0, 50)])(
  'the page %j is no empty bucket',
  async (body) => {
    const { client } = await openBucket(() => [200, body])
    await expect(client.list('')).rejects.toThrow('no list of objects')
  },
)

test("a refusal shows the provider's message without credentials, and is not repeated", async () => {
  const message = 'Cap exceeded\nfor the-id (the/secret, the%2Fsecret, the-token) Signature=12ab'
  const { client, requests } = await openBucket(() => [403, formatError('AccessDenied', message)])
  await expect(client.get('a')).rejects.toThrow(
    'GET with 403 AccessDenied ("Cap exceeded for … (…, …, …) Signature=…")',
  )
  expect(requests).toHaveLength(1)
})

test('an upload has the checksum that Object Lock demands', async () => {
  const { client, requests } = await openBucket(() => [200])
  await client.put('a', BYTES)
  expect(requests[0]!.headers['content-md5']).toBe(hash('md5', BYTES, 'base64'))
})

// The host 127.0.0.1 begins with the name of the bucket 127.
test.for([
  ['the bucket in its path', { path: '/backups/' }, '/backups/'],
  ['a server under a path of the same name', { path: '/backups' }, '/backups/backups/'],
  ['the bucket in its host', { bucket: '127' }, '/'],
  ['a server of the same name', { bucket: '127' }, '/127/'],
] as const)('an endpoint that means %s works', async ([, endpoint, root]) => {
  const { client, requests } = await openBucket(({ method, url }) => {
    if (method === 'PUT') return [200]
    return url!.startsWith(`${root}?`) ? [200, LISTING] : [404, formatError('NoSuchKey')]
  }, endpoint)
  await client.put('a', BYTES)
  expect(requests.at(-1)!.url).toBe(`${root}app/a`)
  expect(await client.list('')).toEqual(['a'])
})

test('a refusal does not decide how an endpoint is read', async () => {
  let isCapped = true
  const { client } = await openBucket(
    ({ url }) => {
      if (!url!.startsWith('/127/'))
        return [200, '<ListAllMyBucketsResult></ListAllMyBucketsResult>']
      return isCapped ? [403, formatError('AccessDenied', 'Cap exceeded')] : [200, LISTING]
    },
    { bucket: '127' },
  )
  await expect(client.list('')).rejects.toThrow('Cap exceeded')
  isCapped = false
  expect(await client.list('')).toEqual(['a'])
})

test('a start does not fail at a provider that denies the GET of a missing object', async () => {
  const { client } = await openBucket(({ url }) =>
    url!.includes('list-type=2') ? [200, LISTING] : [403, formatError('AccessDenied')],
  )
  const alarm = new MissingAlarm(client)
  await alarm.inspect([], { fileKey: '', runs: {} }, undefined)
  expect(alarm.isRaised).toBe(false)
})
