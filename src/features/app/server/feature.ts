import type { FastifyInstance } from 'fastify'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { unescape } from 'node:querystring'
import { type Diagnosis, nothingToReport } from '../../../core/fleet/findings.ts'
import { messageOf, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { PeriodicTask } from '../../../core/periodic-task.ts'
import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'
import { asksForJson, targetQuery } from '../../../server/http/address.ts'
import { silent } from '../../../server/log.ts'
import type { AppFolder } from './folder.ts'
import type { Release } from './release.ts'
import { WORKER_PATH } from './scripts.ts'

/** The internal URL prefix of the web app's files. Requests for them are rewritten to it, since `/*` serves data. */
const FILES_ROUTE = '/_skerry/app/'

const POLL_INTERVAL_MS = 1000

const OPEN = { config: { access: 'nothing' } } as const

const operations: NonNullable<BuiltInFeature['operations']> = {
  [`GET /${WORKER_PATH}`]: {
    summary: 'The service worker of the app; 410 from a node without an app.',
    answers: { 200: 'text/javascript', 304: null, 410: null },
    errors: [404],
  },
}

/**
 * Serves the folder of the option `app` at `/`.
 * @throws SKERRY_OPTION_INVALID if the folder can't be served
 */
export async function appFeature({ options, env, store }: NodeContext): Promise<BuiltInFeature> {
  const { app: directory, logger = silent } = options
  if (directory === undefined) return withoutApp
  // Load the table of media types only for a node with an app.
  const { AppFolder } = await import('./folder.ts')
  const folder = await AppFolder.open(directory, secretsOf(options), options.appFallback).catch(
    refusal(directory),
  )
  const status = () => ({ version: folder.release.version, problem: folder.problem })
  let changed = (): void => undefined
  let logged = ''
  const polling = new PeriodicTask(env, POLL_INTERVAL_MS, async () => {
    await folder.poll()
    const now = JSON.stringify(status())
    if (now === logged) return
    logged = now
    if (folder.problem) logger.warn(status(), 'browsers keep their last version of the app')
    else logger.info(status(), 'the app is at /, and the dashboard at /_skerry/dashboard/')
    changed()
  })
  return {
    name: 'app',
    operations,
    status,
    diagnose: () => diagnoseApp(store.nodeId, folder.problem),
    routes: (app) => appRoutes(app, folder),
    start: () => polling.wake(),
    stop: () => polling.stop(),
    site: {
      version: () => folder.release.version,
      targetOf: (request) => targetOf(request, folder.release),
      watch: (listener) => void (changed = listener),
    },
  }
}

export function diagnoseApp(node: string, problem: string | undefined): Diagnosis {
  if (problem === undefined) return {}
  const says = `can’t update its app: ${problem}`
  const advice = 'Browsers keep their last version until the folder is fixed.'
  return { findings: [{ kind: 'app', urgency: 'later', node, says, advice }] }
}

/** Throws if the config file is in the web app's publicly served directory: the file may hold a database's password. */
export async function assertUnserved(directory: string, configFile: string): Promise<void> {
  const { assertOutside } = await import('./folder.ts')
  return assertOutside(directory, configFile).catch(refusal(directory))
}

function refusal(directory: string): (error: unknown) => never {
  return (error) => {
    throw skerryErrorFrom(error, 'OPTION_INVALID', 'app', directory, messageOf(error))
  }
}

function secretsOf(options: NodeContext['options']): string[] {
  const { data, secretFile, peerTokenFile, tls, privatePaths } = options
  const paths = [data, secretFile, peerTokenFile, tls?.key, ...privatePaths]
  return paths.filter((path) => path !== undefined)
}

/** Used if the node hosts no web app: answers 410 for the service worker, so browsers drop any cached app. */
const withoutApp: BuiltInFeature = {
  name: 'app',
  diagnose: nothingToReport,
  operations,
  routes(app) {
    app.get(`/${WORKER_PATH}`, OPEN, (_request, reply) =>
      reply.code(410).header('cache-control', 'no-store').send(),
    )
  },
}

function appRoutes(app: FastifyInstance, folder: AppFolder): void {
  const assetAt = (path: string) => {
    const asset = folder.release.assets.get(path)
    if (asset === undefined) throw skerryError('NOT_FOUND', path)
    return asset
  }
  app.get(`/${WORKER_PATH}`, OPEN, (_request, reply) =>
    assetAt(WORKER_PATH).send(reply.header('service-worker-allowed', '../')),
  )
  app.get(`${FILES_ROUTE}*`, OPEN, ({ url, headers }, reply) => {
    const target = url.slice(FILES_ROUTE.length - 1)
    const page = fallbackFor(target, headers, folder.release)
    return page?.send(reply.header('vary', 'accept')) ?? assetAt(fileOf(target)).send(reply)
  })
}

/** Returns the page for a browser that opens a route of a single-page app. Programs ask for no HTML, and get data. */
function fallbackFor(target: string, { accept }: IncomingHttpHeaders, release: Release) {
  if (!accept?.includes('text/html') || release.assets.has(fileOf(target))) return undefined
  return release.fallbackAt(target.split('?', 1)[0]!.slice(1))
}

/** Maps a request for a static file of the hosted web app to the internal file route. Keeps other URLs as is. */
function targetOf({ method, url = '', headers }: IncomingMessage, release: Release): string {
  if (method !== 'GET' && method !== 'HEAD') return url
  const file = fileOf(url)
  const isServed = release.assets.has(file) || fallbackFor(url, headers, release) !== undefined
  if (!isServed || file === WORKER_PATH) return url
  const isRoot = url === '/' || url.startsWith('/?')
  if (isRoot && (targetQuery(url).has('api') || asksForJson(headers.accept))) return url
  return FILES_ROUTE + url.slice(1)
}

/** Maps a request's URL to a file of the app, such as `/help/?v=1` to `help/index.html`. */
function fileOf(target: string): string {
  const path = unescape(target.split('?', 1)[0]!)
  return (path.endsWith('/') ? `${path}index.html` : path).slice(1)
}
