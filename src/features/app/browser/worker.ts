// The service worker of a hosted web app. Each release of the app has its own cache. On loading, a page picks the
// newest fully cached release, and then stays on that release.
//
// An updated service worker only downloads its release. The old, still active worker serves the new files. So an update
// need not wait for all pages to close, which never happens on a kiosk. It also needs no `skipWaiting`, which can stall
// page loads in Chromium.

// The node puts these before the script.
declare const RELEASE: string
/** The hash of each file, by its path. */
declare const FILES: ReadonlyMap<string, string>
declare const ROUTE: RegExp | undefined
declare const REGISTER_PATH: string

// The globals of a service worker. TypeScript's library for workers can't be used beside that for pages.
declare const registration: ServiceWorkerRegistration
declare const clients: {
  claim(): Promise<void>
  matchAll(options: { type: 'all'; includeUncontrolled: boolean }): Promise<Page[]>
}
declare function addEventListener<Name extends keyof Events>(
  name: Name,
  listener: (event: Events[Name]) => void,
): void

interface Page {
  readonly id: string
  postMessage(release: string): void
}

interface LastingEvent {
  waitUntil(work: Promise<unknown>): void
}

interface FetchEvent {
  readonly request: Request
  readonly clientId: string
  readonly resultingClientId: string
  respondWith(response: Promise<Response>): void
}

interface Events {
  install: LastingEvent
  activate: LastingEvent
  message: LastingEvent & { readonly source: Page; readonly data: string }
  fetch: FetchEvent
}

/** The release that a page stays on. */
interface Pin {
  readonly release: string
  readonly atMs: number
}

const ROOT = registration.scope
const PREFIX = 'skerry app ' + ROOT
const PINS = 'skerry pins ' + ROOT
const NEWEST = 'newest'
// A page that is still loading is not among the clients yet.
const PIN_GRACE_MS = 60_000

const urlOf = (path: string) => ROOT + path.split('/').map(encodeURIComponent).join('/')
const pathIn = (url: string) => url.slice(ROOT.length).replace(/[?#].*/s, '')

async function download(path: string): Promise<Response> {
  const hash = FILES.get(path)!
  const integrity = 'sha256-' + hash.replaceAll('-', '+').replaceAll('_', '/') + '='
  const response = await fetch(urlOf(path) + '?v=' + hash, { integrity })
  const headers = new Headers(response.headers)
  for (const name of ['vary', 'content-encoding', 'content-length']) headers.delete(name)
  headers.set('cache-control', 'no-cache')
  return new Response(await response.blob(), { headers })
}

async function install(): Promise<void> {
  const cache = await caches.open(PREFIX + RELEASE)
  const paths = FILES.keys()
  const work = async () => {
    for (const path of paths) await cache.put(urlOf(path), await download(path))
  }
  await Promise.all([work(), work(), work(), work()])
  await pin(NEWEST, RELEASE)
}

async function pin(client: string, release: string): Promise<void> {
  const pins = await caches.open(PINS)
  await pins.put(ROOT + client, new Response(JSON.stringify({ release, atMs: Date.now() })))
}

async function pinAt(url: string): Promise<Pin | undefined> {
  return (await caches.match(url, { cacheName: PINS }))?.json() as Promise<Pin> | undefined
}

async function newest(): Promise<string> {
  const { release } = (await pinAt(ROOT + NEWEST)) ?? {}
  return release !== undefined && (await caches.has(PREFIX + release)) ? release : RELEASE
}

async function removeUnused(): Promise<void> {
  const names = await caches.keys()
  const pins = await caches.open(PINS)
  const open = await clients.matchAll({ type: 'all', includeUncontrolled: true })
  const alive = [NEWEST, ...open.map(({ id }) => id)].map((id) => ROOT + id)
  const used = new Set([PREFIX + RELEASE])
  for (const { url } of await pins.keys()) {
    const { release = '', atMs = 0 } = (await pinAt(url)) ?? {}
    if (alive.includes(url) || Date.now() - atMs < PIN_GRACE_MS) used.add(PREFIX + release)
    else await pins.delete(url)
  }
  if (registration.installing) return
  for (const name of names) {
    if (name.slice(0, -RELEASE.length) === PREFIX && !used.has(name)) await caches.delete(name)
  }
}

// Players need ranges to seek, and Safari's to start.
async function rangeOf(response: Response, { headers: asked }: Request): Promise<Response> {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(asked.get('range') ?? '') ?? []
  const etag = response.headers.get('etag')
  if (!(first || last) || (asked.get('if-range') ?? etag) !== etag) return response
  const whole = await response.blob()
  const start = first ? Number(first) : Math.max(0, whole.size - Number(last))
  const part = whole.slice(start, first && last ? Number(last) + 1 : whole.size)
  const range = part.size ? `${start}-${start + part.size - 1}` : '*'
  const headers = new Headers(response.headers)
  headers.set('content-range', `bytes ${range}/${whole.size}`)
  headers.set('content-length', String(part.size))
  return new Response(part, { status: part.size ? 206 : 416, headers })
}

async function fallback(request: Request, release: string): Promise<Response | undefined> {
  if (request.mode !== 'navigate' || !ROUTE?.test(pathIn(request.url))) return
  const page = await caches.match(urlOf('index.html'), { cacheName: PREFIX + release })
  const text = (await page?.text())?.replace(
    `"${REGISTER_PATH}"`,
    () => `"${ROOT}${REGISTER_PATH}"`,
  )
  return page && new Response(text, page)
}

async function answer(
  { request, clientId, resultingClientId }: FetchEvent,
  path: string,
): Promise<Response> {
  const pinned = request.destination === 'document' ? undefined : await pinAt(ROOT + clientId)
  const release = pinned?.release ?? (await newest())
  // A full disk must not keep the page from opening.
  if (resultingClientId) await pin(resultingClientId, release).catch(console.warn)
  const kept = await caches.match(urlOf(path), { cacheName: PREFIX + release })
  if (kept) return rangeOf(kept, request)
  if (!FILES.has(path)) return (await fallback(request, release)) ?? fetch(request)
  return release === RELEASE ? download(path) : Response.error()
}

addEventListener('install', (event) => event.waitUntil(install()))
addEventListener('activate', (event) => event.waitUntil(clients.claim()))
addEventListener('message', (event) => {
  event.waitUntil(newest().then((release) => event.source.postMessage(release)))
  event.waitUntil(pin(event.source.id, event.data).then(removeUnused))
})
addEventListener('fetch', (event) => {
  const { method, url, mode } = event.request
  if (method !== 'GET' || !url.startsWith(ROOT)) return
  let path = decodeURIComponent(pathIn(url))
  if (path === '' && (mode !== 'navigate' || new URL(url).searchParams.has('api'))) return
  if (path === '' || path.endsWith('/')) path += 'index.html'
  if (FILES.has(path) || !path.startsWith('_skerry/')) event.respondWith(answer(event, path))
})
