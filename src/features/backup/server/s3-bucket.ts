import aws4 from 'aws4'
import { Parser } from 'htmlparser2'
import { hash } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { buffer } from 'node:stream/consumers'
import { skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { reasonOf } from '../../../core/reason.ts'
import { Agents, send } from '../../../runtime/http.ts'
import { proxyRemark } from '../../../runtime/proxy.ts'
import type { Bucket } from '../continuous/bucket.ts'

const CONNECT_MS = 10_000

/** On a slow line, the system takes megabytes at once, and shows no progress until it has sent most of them. */
const SILENCE_MS = 30_000
const SLOWEST_BYTES_PER_MS = 16

/** Providers close idle connections after 5 s or more. */
const IDLE_MS = 4000

const REGION = 'check AWS_REGION'

/** The causes behind the error codes of S3. The message of an answer is not shown, since it may quote credentials. */
const CAUSES: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: 'it does not know the key in AWS_ACCESS_KEY_ID',
  SignatureDoesNotMatch: 'AWS_SECRET_ACCESS_KEY does not belong to the key',
  ExpiredToken: 'AWS_SESSION_TOKEN has expired',
  InvalidToken: 'AWS_SESSION_TOKEN is not valid',
  NoSuchBucket: 'there is no such bucket; create it, or check its name and AWS_ENDPOINT_URL',
  AccessDenied: 'the key lacks that permission',
  RequestTimeTooSkewed: "this machine's clock is wrong",
  PermanentRedirect: REGION,
  AuthorizationHeaderMalformed: REGION,
}

const ACTIONS = { list: 'GET', get: 'GET', put: 'PUT', delete: 'DELETE' }

/** A prefix in a bucket of S3, or of a compatible provider. The environment has its endpoint and credentials. */
export class S3Bucket implements Bucket {
  readonly #address: string
  /** The bucket's URL, without a slash at its end. */
  readonly #root: string
  readonly #prefix: string
  readonly #region: string
  readonly #credentials: aws4.Credentials
  readonly #agents = new Agents({ timeout: IDLE_MS })
  readonly #abort = new AbortController()

  /**
   * @param address `s3://BUCKET/PREFIX`
   * @throws SKERRY_OPTION_INVALID
   */
  constructor(address: string, environment = process.env) {
    const read = (name: string) => environment[name]?.trim() || undefined
    const need = (name: string) => {
      const value = read(name)
      if (value !== undefined) return value
      throw skerryError('OPTION_INVALID', name, 'missing', `set this variable to reach ${address}`)
    }
    const [bucket = '', ...folders] = address.slice('s3://'.length).split('/').filter(Boolean)
    this.#address = address
    this.#prefix = folders.map((folder) => `${folder}/`).join('')
    this.#region = read('AWS_REGION') ?? 'us-east-1'
    this.#root = locateBucket(
      bucket,
      this.#region,
      read('AWS_ENDPOINT_URL_S3') ?? read('AWS_ENDPOINT_URL'),
    )
    this.#credentials = {
      accessKeyId: need('AWS_ACCESS_KEY_ID'),
      secretAccessKey: need('AWS_SECRET_ACCESS_KEY'),
      sessionToken: read('AWS_SESSION_TOKEN'),
    }
    setMaxListeners(0, this.#abort.signal)
  }

  get location(): string {
    return `${this.#root}/${this.#prefix}`
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.#call('put', this.#prefix + name, bytes)
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.#call('get', this.#prefix + name)
  }

  async delete(name: string): Promise<void> {
    await this.#call('delete', this.#prefix + name)
  }

  async list(folder: string, after?: string): Promise<string[]> {
    const query = new URLSearchParams({ 'list-type': '2', delimiter: '/' })
    query.set('prefix', this.#prefix + folder)
    if (after !== undefined) query.set('start-after', this.#prefix + after)
    const names: string[] = []
    for (;;) {
      const page = readElements(await this.#call('list', `?${query.toString()}`))
      const [isTruncated] = page.get('ListBucketResult/IsTruncated') ?? []
      const [token] = page.get('ListBucketResult/NextContinuationToken') ?? []
      // The page of a proxy or a portal must not pass for an empty bucket.
      if (isTruncated === undefined || (isTruncated === 'true' && token === undefined))
        throw skerryError('BUCKET_FAILED', this.#address, 'its answer is no list of objects')
      for (const key of page.get('Contents/Key') ?? []) names.push(key)
      for (const key of page.get('CommonPrefixes/Prefix') ?? []) names.push(key)
      if (isTruncated !== 'true') return names.map((key) => key.slice(this.#prefix.length)).sort()
      query.set('continuation-token', token!)
    }
  }

  /** Ends the requests that are under way. */
  close(): void {
    this.#abort.abort()
    this.#agents.destroy()
  }

  /** Resolves to undefined if there is no such object. */
  async #call(action: keyof typeof ACTIONS, target: string, body?: Uint8Array) {
    const url = new URL(`${this.#root}/${target}`)
    const { status, bytes } = await this.#send(ACTIONS[action], url, body).catch(
      (error: unknown) => {
        const cause = (error as Error).name === 'TimeoutError' ? 'it is silent' : reasonOf(error)
        const why = `${url.host} does not answer (${cause}${proxyRemark(url)})`
        throw skerryErrorFrom(error, 'BUCKET_FAILED', this.#address, why)
      },
    )
    if (status >= 200 && status < 300) return bytes
    const [code = ''] = readElements(bytes).get('Error/Code') ?? []
    if (code === 'NoSuchKey' && (action === 'get' || action === 'delete')) return undefined
    const shown = /^\w{1,64}$/.test(code) ? ` ${code}` : ''
    const cause = Object.hasOwn(CAUSES, code) ? `, so ${CAUSES[code]}` : ''
    const why = `it answers a ${action.toUpperCase()} with ${status}${shown}${cause}`
    throw skerryError('BUCKET_FAILED', this.#address, why)
  }

  async #send(method: string, url: URL, body: Uint8Array | undefined) {
    // Some providers refuse `aws-chunked` and unsigned payloads, so each request has a length and a signed hash.
    const headers = { 'X-Amz-Content-Sha256': hash('sha256', body ?? '') }
    const path = url.pathname + url.search
    const request = { service: 's3', region: this.#region, host: url.host, method, path, headers }
    const signed = aws4.sign(request, this.#credentials)
    const answer = await send({
      ...{ url: new URL(url.origin + signed.path), method, body },
      headers: signed.headers as Record<string, string>,
      ...{
        agents: this.#agents,
        mayProxy: true,
        signal: this.#abort.signal,
        connectMs: CONNECT_MS,
      },
      silenceMs: SILENCE_MS + Math.round((body?.length ?? 0) / SLOWEST_BYTES_PER_MS),
    })
    return { status: answer.statusCode!, bytes: await buffer(answer) }
  }
}

/** @throws SKERRY_OPTION_INVALID */
function locateBucket(bucket: string, region: string, endpoint: string | undefined): string {
  if (!/^[\w-]+$/.test(region))
    throw skerryError('OPTION_INVALID', 'AWS_REGION', region, 'use a region such as eu-central-1')
  if (endpoint === undefined) {
    const host = `s3.${region}.amazonaws.com`
    // Amazon's certificate does not cover a name with dots.
    return bucket.includes('.') ? `https://${host}/${bucket}` : `https://${bucket}.${host}`
  }
  const url = URL.parse(endpoint)
  if (url && /^https?:$/.test(url.protocol) && !url.username && !url.password && !url.search)
    return `${url.origin}${url.pathname.replace(/\/$/, '')}/${bucket}`
  const why = 'use a URL such as https://s3.example.com, without the bucket or credentials'
  throw skerryError('OPTION_INVALID', 'AWS_ENDPOINT_URL', '…', why)
}

/** Collects the texts of an XML answer, by the names of their element and its parent, such as `Error/Code`. */
function readElements(xml: Uint8Array | undefined): Map<string, string[]> {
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
