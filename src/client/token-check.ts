import { CONNECT_TIMEOUT_MS, type DialTarget, type Tokens } from './dial.ts'
import { ClientError, type Refusal } from './error.ts'
import type { HttpResponse } from './platform.ts'
import { sessionToken } from '../core/session.ts'
import { PROTOCOL_QUERY } from '../core/protocol/greeting.ts'

const CODE = 'SKERRY_UNAUTHENTICATED'

/**
 * Asks over HTTP whether the nodes refuse the client's tokens or its version, since WebSockets hide the reason of a
 * failure. Resolves to undefined if no node answers.
 * @param accepted the token with which each node was last connected
 */
export async function findRefusal(
  { urls, platform }: DialTarget,
  tokens: Tokens,
  accepted: ReadonlyMap<string, string | undefined>,
): Promise<{ refusal: ClientError | undefined; isUnanimous?: boolean } | undefined> {
  const ask = async (url: string) =>
    platform.fetch(url.replace('ws', 'http') + PROTOCOL_QUERY, {
      headers: tokens(url) === undefined ? {} : { authorization: `Bearer ${tokens(url)}` },
      signal: platform.timeout(CONNECT_TIMEOUT_MS),
    })
  // A network failure is reported already.
  const answers = await Promise.all(urls.map((url) => ask(url).catch(() => undefined)))
  if (!answers.some(Boolean)) return undefined
  // An anonymous connection would last, and so miss the token of the next sign-in.
  if (urls.every((url) => tokens(url) === ''))
    return { refusal: unauthenticated('the token is empty; sign in, or omit it') }
  const otherTokens = urls.filter((_, at) => answers[at]?.status !== 401).map(tokens)
  for (const [at, url] of urls.entries()) {
    if (answers[at]?.status !== 401) continue
    const [token, { refusal, isFromNode }] = [tokens(url), await refusalIn(answers[at])]
    // A sign-in token is valid only at its issuing node. So ignore this refusal if another node may be the issuer.
    const isForeign = token
      ? sessionToken(token) && otherTokens.includes(token) && accepted.get(url) !== token
      : otherTokens.some(Boolean)
    if (!isForeign || refusal.refusal.reason === 'token-expired')
      return { refusal, isUnanimous: isFromNode && otherTokens.length === 0 }
  }
  for (const answer of answers) {
    const refusal = answer?.status === 426 && (await versionRefusalIn(answer))
    if (refusal) return { refusal }
  }
  return { refusal: undefined }
}

/** Returns undefined for the 426 of a proxy, which only asks for a WebSocket. */
async function versionRefusalIn(answer: HttpResponse): Promise<ClientError | undefined> {
  const body = (await answer.json().catch(() => undefined)) as Refusal | null | undefined
  return String(body?.code).startsWith('SKERRY_')
    ? new ClientError({ ...body!, status: 426 })
    : undefined
}

async function refusalIn(
  answer: HttpResponse,
): Promise<{ refusal: ClientError; isFromNode: boolean }> {
  let isFromNode = false
  let reason: string | undefined
  let message = 'authentication failed; sign in again'
  try {
    const body = (await answer.json()) as Refusal
    reason = body.reason
    isFromNode = body.code === CODE
    // Replace the node's advice, which is about HTTP headers.
    message = body.message.replace(/(;[^;]*)?$/, '; sign in again')
  } catch {
    // A proxy has answered in the node's place.
  }
  return { refusal: unauthenticated(message, reason), isFromNode }
}

function unauthenticated(message: string, reason?: string): ClientError {
  return new ClientError({ code: CODE, status: 401, message, ...(reason && { reason }) })
}
