import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

/** Serves the S3 bucket `bench` from memory, and answers each request after a delay. */
export async function startSlowBucket(delayMs: number) {
  const objects = new Map<string, Buffer>()
  function list(prefix: string, after: string): string {
    const names = new Set<string>()
    for (const key of objects.keys()) {
      if (!key.startsWith(prefix) || key <= after) continue
      const slash = key.indexOf('/', prefix.length)
      names.add(
        slash < 0
          ? `<Contents><Key>${key}</Key></Contents>`
          : `<CommonPrefixes><Prefix>${key.slice(0, slash + 1)}</Prefix></CommonPrefixes>`,
      )
    }
    return `<ListBucketResult><IsTruncated>false</IsTruncated>${[...names].join('')}</ListBucketResult>`
  }
  const server = createServer((request, response) => {
    const { pathname, searchParams: query } = new URL(request.url!, 'http://bucket')
    const key = pathname.slice('/bench/'.length)
    const answer = (body: Buffer) => {
      if (request.method === 'PUT') objects.set(key, body)
      else if (request.method === 'DELETE') objects.delete(key)
      else if (key === '') return list(query.get('prefix')!, query.get('start-after') ?? '')
      else return objects.get(key)
      return ''
    }
    Promise.all([buffer(request), sleep(delayMs)]).then(
      ([body]) => {
        const content = answer(body)
        if (content !== undefined) return response.end(content)
        return response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>')
      },
      () => response.destroy(),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    environment: {
      AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      AWS_ACCESS_KEY_ID: 'bench',
      AWS_SECRET_ACCESS_KEY: 'bench',
    },
    close: () => server.close().closeAllConnections(),
  }
}
