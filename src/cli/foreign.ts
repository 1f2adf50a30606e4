import { SkerryError, skerryError } from '../core/errors.ts'
import type { IncomingHttpHeaders } from 'node:http'
import { isGatewayFailure } from '../core/gateway.ts'
import { PROXY_CREDENTIALS, PROXY_RULES } from '../core/connection-advice.ts'
import { proxyRemark } from '../runtime/proxy.ts'
import { shownAddresses } from '../core/address.ts'
import { type ErrorReason, reasonIn } from '../core/error-reasons.ts'

export interface ReadAnswer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
  /** The final URL, if the request was redirected. */
  readonly from?: string | undefined
}

const MAX_QUOTED = 80

/** Reads the code and message of a node's error response; undefined for any other text. */
export function codeIn(
  text: string,
): { code: string; message: string; reason: ErrorReason | undefined; item?: number } | undefined {
  try {
    const { code, message, reason, item } = JSON.parse(text) as Record<string, unknown>
    if (typeof code === 'string' && /^SKERRY_\w+$/.test(code)) {
      return {
        code,
        message: String(message),
        reason: reasonIn({ reason }),
        ...(typeof item === 'number' && { item }),
      }
    }
  } catch {
    // The text is HTML, or truncated JSON.
  }
  return undefined
}

/** Makes the error for a response from something other than a node, such as a proxy or a sign-in page. */
export function foreignError(url: string, answer: ReadAnswer): SkerryError {
  const { status, headers, from } = answer
  const remark = proxyRemark(new URL(url))
  if (isGatewayFailure(status)) {
    const why = `a proxy answered ${status}, as if nothing ran behind it${pageIn(answer)}`
    return skerryError('NODE_UNREACHABLE', url, why + remark)
  }
  if (status === 407) {
    const why = `a web proxy answered 407${remark}; check ${PROXY_CREDENTIALS}`
    return new SkerryError('SKERRY_NODE_FOREIGN', 502, why)
  }
  if (status === 413) {
    const why = 'the proxy before the node takes no request of this length; raise its limit'
    return new SkerryError('SKERRY_BODY_TOO_LARGE', status, why)
  }
  const { location } = headers
  if (status >= 300 && status < 400 && location !== undefined) {
    return skerryError('NODE_FOREIGN', url, `it redirects to ${location.slice(0, MAX_QUOTED)}`)
  }
  const where = from === undefined ? 'it' : `it redirects to ${from.slice(0, MAX_QUOTED)}, which`
  const said = pageIn(answer) || `: ${oneLine(answer.text).slice(0, MAX_QUOTED) || 'nothing'}`
  const advice = isPage(answer) ? '; maybe this network wants you to sign in first' : ''
  const why = `${where} answered ${status}${said}${remark}${advice}`
  if (status !== 403) return skerryError('NODE_FOREIGN', url, why)
  const refusal = `a proxy or another server refused the request to ${url}: ${why}; check ${PROXY_RULES}`
  return new SkerryError('SKERRY_NODE_FOREIGN', 502, shownAddresses(refusal))
}

function isPage({ headers, text }: ReadAnswer): boolean {
  return /html/i.test(headers['content-type'] ?? '') || /^\s*<(!doctype|html)/i.test(text)
}

/** Describes an HTML response for an error message, as in ` with the page 'Sign in'`. Empty for other responses. */
function pageIn(answer: ReadAnswer): string {
  if (!isPage(answer)) return ''
  const [, title = ''] = /<title[^>]*>([^<]*)/i.exec(answer.text) ?? []
  const name = oneLine(title).slice(0, MAX_QUOTED)
  return name === '' ? ' with a web page' : ` with the page '${name}'`
}

function oneLine(text: string): string {
  return text.replace(/\s+/g, ' ').trim()
}
