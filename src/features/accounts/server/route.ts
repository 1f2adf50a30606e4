import { isIP } from 'node:net'
import { fromNodeHeaders } from 'better-auth/node'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { type AddressList, addressList } from '../../../server/access/addresses.ts'
import { type Logger, warnOperator } from '../../../server/log.ts'
import { serveCaller } from './database/caller.ts'
import type { AccountOptions } from './options.ts'

export const BASE_PATH = '/_skerry/auth'

/** Better Auth reads the caller's address from a header. The route overwrites any that the caller has sent. */
export const ADDRESS_HEADER = 'skerry-address'

const MAX_BODY_BYTES = 16_384

/** Passes the requests below {@link BASE_PATH} to Better Auth. */
export function authRoute(
  app: FastifyInstance,
  handle: (request: Request) => Promise<Response>,
  { baseURL, trustedProxies = [] }: AccountOptions,
  logger: Logger | undefined,
): void {
  const proxies = addressList(trustedProxies)
  let hasWarned = false
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', { parseAs: 'string' }, (_request, body, done) => done(null, body))
  app.route<{ Body: string | undefined }>({
    method: ['GET', 'HEAD', 'POST'],
    url: `${BASE_PATH}/*`,
    config: { access: 'nothing' },
    bodyLimit: MAX_BODY_BYTES,
    handler(request, reply) {
      const { method, body, ip } = request
      void reply.header('cache-control', 'no-store')
      // Mail scanners send this. After a refusal they may try GET, which would use the link up.
      if (method === 'HEAD') return reply.send()
      if (!hasWarned && request.headers['x-forwarded-for'] && !proxies.has(ip)) {
        hasWarned = true
        const advice = "if it is your proxy, add it to 'trustedProxies' of addAccounts"
        warnOperator(logger, {}, `all users behind ${ip} share one rate limit; ${advice}`)
      }
      const address = callerOf(request, proxies)
      const headers = fromNodeHeaders({ ...request.headers, [ADDRESS_HEADER]: address })
      return serveCaller(address, () =>
        handle(new Request(baseURL + request.url, { method, headers, body: body || undefined })),
      )
    },
  })
}

/** Follows `X-Forwarded-For` from its end, for as long as a trusted proxy has written it. */
function callerOf({ ip, headers }: FastifyRequest, proxies: AddressList): string {
  const hops = String(headers['x-forwarded-for'])
    .split(',')
    .map((hop) => hop.trim())
  let address = ip
  while (proxies.has(address) && isIP(hops.at(-1) ?? '')) address = hops.pop()!
  return address
}
