// The two scripts that the node adds to an app. They run in browsers; test/features/app/browser.long.test.ts covers them.

import { RESERVED_NAMES } from '../../../core/path.ts'

export const REGISTER_PATH = '_skerry/register.js'
export const WORKER_PATH = '_skerry/worker.js'

/**
 * Matches the paths that may be routes of a single-page app. The node's own paths are none, nor those that begin with
 * `_`. A route has at most 16 segments, since the node keeps a copy of the page for each depth.
 */
export const APP_ROUTE = new RegExp(
  `^(?!_|(${[...RESERVED_NAMES].join('|')})(/|$))[^/]*(/[^/]*){0,15}$`,
)

/**
 * The script added to each page of a hosted web app. It installs the service worker, tells the worker the page's app
 * version, and polls for updates.
 */
export const REGISTER_SCRIPT = `(async ({ src, dataset: { release } }, workers) => {
  if (!workers) return console.warn('Skerry: this page opens offline only over HTTPS or on localhost')
  const url = new URL('worker.js', src)
  const scope = new URL('..', src)
  workers.onmessage = ({ data }) => {
    if (data !== release) dispatchEvent(new Event('skerry:update'))
  }
  const look = async () => {
    const registration = await workers.register(url, { scope })
    const tell = () => (registration.active ?? registration.waiting ?? registration.installing)?.postMessage(release)
    registration.onupdatefound = () => registration.installing?.addEventListener('statechange', tell)
    registration.onupdatefound()
    tell()
    await registration.update().catch(async () => {
      // The node answers so once it runs without an app.
      if ((await fetch(url)).status === 410) await registration.unregister()
    })
  }
  // A node that is away is asked again the next time.
  const tryToLook = () => look().catch(() => {})
  setInterval(tryToLook, 60_000)
  for (const event of ['pageshow', 'focus', 'online']) addEventListener(event, tryToLook)
})(document.currentScript, navigator.serviceWorker)
`

/**
 * The source code of the web app's service worker. Each release of the app has its own cache. On loading, a page picks
 * the newest fully cached release, and then stays on that release.
 *
 * An updated service worker only downloads its release. The old, still active worker serves the new files. So an update
 * need not wait for all pages to close, which never happens on a kiosk. It also needs no `skipWaiting`, which can stall
 * page loads in Chromium.
 */
const WORKER = `
const ROOT = registration.scope
const PREFIX = 'skerry app ' + ROOT
const PINS = 'skerry pins ' + ROOT
const NEWEST = 'newest'
// A page that is still loading is not among the clients yet.
const PIN_GRACE_MS = 60_000

const urlOf = (path) => ROOT + path.split('/').map(encodeURIComponent).join('/')

async function download(path) {
  const hash = FILES.get(path)
  const integrity = 'sha256-' + hash.replaceAll('-', '+').replaceAll('_', '/') + '='
  const response = await fetch(urlOf(path) + '?v=' + hash, { integrity })
  const headers = new Headers(response.headers)
  for (const name of ['vary', 'content-encoding', 'content-length']) headers.delete(name)
  headers.set('cache-control', 'no-cache')
  return new Response(await response.blob(), { headers })
}

async function install() {
  const cache = await caches.open(PREFIX + RELEASE)
  const paths = FILES.keys()
  const work = async () => {
    for (const path of paths) await cache.put(urlOf(path), await download(path))
  }
  await Promise.all([work(), work(), work(), work()])
  await pin(NEWEST, RELEASE)
}

async function pin(client, release) {
  const pins = await caches.open(PINS)
  await pins.put(ROOT + client, new Response(JSON.stringify({ release, atMs: Date.now() })))
}

async function pinAt(url) {
  return (await caches.match(url, { cacheName: PINS }))?.json()
}

async function newest() {
  const { release } = (await pinAt(ROOT + NEWEST)) ?? {}
  return (await caches.has(PREFIX + release)) ? release : RELEASE
}

async function removeUnused() {
  const names = await caches.keys()
  const pins = await caches.open(PINS)
  const open = await clients.matchAll({ type: 'all', includeUncontrolled: true })
  const alive = [NEWEST, ...open.map(({ id }) => id)].map((id) => ROOT + id)
  const used = new Set([PREFIX + RELEASE])
  for (const { url } of await pins.keys()) {
    const { release, atMs } = (await pinAt(url)) ?? {}
    if (alive.includes(url) || Date.now() - atMs < PIN_GRACE_MS) used.add(PREFIX + release)
    else await pins.delete(url)
  }
  if (registration.installing) return
  for (const name of names) {
    if (name.slice(0, -RELEASE.length) === PREFIX && !used.has(name)) await caches.delete(name)
  }
}

// Players need ranges to seek, and Safari's to start.
async function rangeOf(response, { headers: asked }) {
  const [, first, last] = /^bytes=(\\d*)-(\\d*)$/.exec(asked.get('range')) ?? []
  const etag = response.headers.get('etag')
  if (!(first || last) || (asked.get('if-range') ?? etag) !== etag) return response
  const whole = await response.blob()
  const start = first ? Number(first) : Math.max(0, whole.size - last)
  const part = whole.slice(start, first && last ? Number(last) + 1 : whole.size)
  const range = part.size ? start + '-' + (start + part.size - 1) : '*'
  const headers = new Headers(response.headers)
  headers.set('content-range', 'bytes ' + range + '/' + whole.size)
  headers.set('content-length', part.size)
  return new Response(part, { status: part.size ? 206 : 416, headers })
}

async function fallback(request, release) {
  if (request.mode !== 'navigate' || !ROUTE?.test(request.url.slice(ROOT.length).split(/[?#]/)[0])) return
  const page = await caches.match(urlOf('index.html'), { cacheName: PREFIX + release })
  const text = (await page?.text())?.replace('"${REGISTER_PATH}"', () => '"' + ROOT + '${REGISTER_PATH}"')
  return page && new Response(text, page)
}

async function answer({ request, clientId, resultingClientId }, path) {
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
  let path = decodeURIComponent(url.slice(ROOT.length).split(/[?#]/)[0])
  if (path === '' && (mode !== 'navigate' || new URL(url).searchParams.has('api'))) return
  if (path === '' || path.endsWith('/')) path += 'index.html'
  if (FILES.has(path) || !path.startsWith('_skerry/')) event.respondWith(answer(event, path))
})
`

export function workerScript(
  release: string,
  hashes: readonly (readonly [string, string])[],
  hasFallback: boolean,
): string {
  const route = hasFallback ? String(APP_ROUTE) : 'undefined'
  return `const RELEASE = '${release}'\nconst FILES = new Map(${JSON.stringify(hashes)})\nconst ROUTE = ${route}\n${WORKER}`
}
