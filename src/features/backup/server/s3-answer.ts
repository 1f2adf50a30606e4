import { Parser } from 'htmlparser2'

/** The most characters of a provider's message that are shown. */
const MESSAGE_LENGTH = 300

const REGION = 'check AWS_REGION'

/** The causes behind the error codes of S3. `AccessDenied` has many, which only its message tells apart. */
const CAUSES: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: 'it does not know the key in AWS_ACCESS_KEY_ID, or has disabled it',
  SignatureDoesNotMatch: 'AWS_SECRET_ACCESS_KEY does not belong to the key',
  ExpiredToken: 'AWS_SESSION_TOKEN has expired',
  InvalidToken: 'AWS_SESSION_TOKEN is not valid',
  NoSuchBucket: 'there is no such bucket; create it, or check its name and AWS_ENDPOINT_URL',
  RequestTimeTooSkewed: "this machine's clock is wrong",
  PermanentRedirect: REGION,
  AuthorizationHeaderMalformed: REGION,
}

/** The codes that ask for another try, whatever their status. */
const TRANSIENT_CODES = ['InternalError', 'RequestTimeout', 'ServiceUnavailable', 'SlowDown']

export interface Answer {
  readonly status: number
  readonly bytes: Buffer
}

export interface Refusal {
  readonly status: number
  /** Empty if the answer has none. */
  readonly code: string
  readonly message: string
}

export interface Page {
  readonly keys: readonly string[]
  /** Set if another page follows. */
  readonly token: string | undefined
}

/** Returns undefined for a success. An error or a web page is none, even with status 200. */
export function readRefusal({ status, bytes }: Answer): Refusal | undefined {
  const isOk = status >= 200 && status < 300
  // No object of a backup begins like one of these.
  const start = bytes.toString('utf8', 0, 1024)
  if (isOk && /^\s*<(!doctype html|html)/i.test(start))
    return { status, code: '', message: 'This is a web page, and no answer of S3.' }
  if (isOk && !/^\s*(<\?xml[^>]*>\s*)?<Error[\s>]/.test(start)) return undefined
  const elements = readElements(bytes)
  const [code = ''] = elements.get('Error/Code') ?? []
  const [message = ''] = elements.get('Error/Message') ?? []
  return { status, code: /^[\w.]{1,64}$/.test(code) ? code : '', message }
}

export function isTransient({ status, code }: Refusal): boolean {
  if (TRANSIENT_CODES.includes(code)) return true
  return status === 408 || status === 429 || (status >= 500 && status !== 501)
}

/** @param secrets are removed from the provider's message, which may quote the request */
export function describeRefusal(refusal: Refusal, secrets: readonly string[]): string {
  const { status, code } = refusal
  let message = refusal.message.replaceAll(/(Credential|Signature|Security-Token)[=:]\S+/gi, '$1=…')
  // The longest go first, since one may contain another.
  for (const secret of secrets.toSorted((a, b) => b.length - a.length))
    message = message.replaceAll(secret, '…').replaceAll(encodeURIComponent(secret), '…')
  message = message
    .replaceAll(/[\s\p{C}]+/gu, ' ')
    .trim()
    .slice(0, MESSAGE_LENGTH)
  const cause = Object.hasOwn(CAUSES, code) ? `, so ${CAUSES[code]}` : ''
  const quote = message && message !== code ? ` ("${message}")` : ''
  return `${status}${code && ` ${code}`}${cause}${quote}`
}

/** Returns undefined unless it is a whole page of a listing, so that nothing else passes for an empty bucket. */
export function readPage(bytes: Buffer): Page | undefined {
  if (!/<\/ListBucketResult>\s*$/.test(bytes.subarray(-256).toString())) return undefined
  const elements = readElements(bytes)
  const [isTruncated] = elements.get('ListBucketResult/IsTruncated') ?? []
  const [token] = elements.get('ListBucketResult/NextContinuationToken') ?? []
  if (isTruncated === undefined || (isTruncated === 'true' && !token)) return undefined
  const keys = ['Contents/Key', 'CommonPrefixes/Prefix'].flatMap((name) => elements.get(name) ?? [])
  return { keys, token: isTruncated === 'true' ? token : undefined }
}

/** Collects the texts of an XML answer, by the names of their element and its parent, such as `Error/Code`. */
function readElements(xml: Uint8Array): Map<string, string[]> {
  const texts = new Map<string, string[]>()
  const open: string[] = []
  let text = ''
  const handlers = {
    onopentagname(name: string) {
      open.push(name)
      text = ''
    },
    ontext: (piece: string) => void (text += piece),
    onclosetag() {
      const name = open.slice(-2).join('/')
      texts.getOrInsert(name, []).push(text)
      open.pop()
    },
  }
  new Parser(handlers, { xmlMode: true }).end(new TextDecoder().decode(xml))
  return texts
}
