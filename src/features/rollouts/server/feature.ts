import type { FastifyInstance, FastifyRequest } from 'fastify'
import { Gauge, type Registry } from '@prometheus-io/client'
import { nothingToReport } from '../../../core/fleet/findings.ts'
import { skerryError } from '../../../core/errors.ts'
import { scanData } from '../../../core/json-scan.ts'
import { pathFault } from '../../../core/path.ts'
import { PeriodicTask } from '../../../core/periodic-task.ts'
import { APP_PATH } from '../../../core/rollout.ts'
import { assertMay, EVERYONE, type Principal } from '../../../server/access/access.ts'
import { type Demand, MONITORS, OPERATORS, writerIn } from '../../../server/access/policy.ts'
import type { BuiltInFeature, FeatureNode, NodeContext } from '../../../server/feature.ts'
import { targetPath, targetQuery } from '../../../server/http/address.ts'
import type { Links } from '../../../server/links/links.ts'
import { JSON_BODY, ref } from '../../../server/operation.ts'
import { bodyText, readBodiesAsJson } from '../../../server/rest/body.ts'
import { readApplied } from '../receipt.ts'
import { type Rollout, ROLLOUT_STATES } from '../rollout.ts'
import { Rollouts } from '../rollouts.ts'

/** Interval between checks for a new version of the web app that this node serves. */
const APP_INTERVAL_MS = 5000

const ANSWERED = { answers: { 200: ref('Any') }, errors: [404, 409] }
const POSTED = { errors: [404, 408, 409, 413, 415, 422], body: JSON_BODY }

export const operations: NonNullable<BuiltInFeature['operations']> = {
  'POST /_skerry/applied/*': {
    summary: 'Reports that this node has applied a setting, or refuses it.',
    answers: { 204: null },
    ...POSTED,
  },
  'GET /_skerry/rollout': {
    summary: 'Lists the rollouts of all settings that nodes report on.',
    ...ANSWERED,
  },
  'GET /_skerry/rollout/*': { summary: 'Shows which nodes have applied a setting.', ...ANSWERED },
  'POST /_skerry/rollout/*': {
    summary: 'Tries the data in the body on some nodes first: `on=shop1,shop2`.',
    ...ANSWERED,
    ...POSTED,
    query: ['on'],
  },
  'DELETE /_skerry/rollout/*': { summary: 'Takes a running trial back.', ...ANSWERED },
}

/** Adds the routes, methods and metric of rollouts to a node. */
export function rolloutFeature({ env, options, store }: NodeContext): BuiltInFeature {
  // These variables are set only once the node attaches the feature.
  let links: Links
  let features: readonly BuiltInFeature[]
  let rollouts: () => Rollouts
  let unwatch = (): void => {}
  const site = () => features.find((feature) => feature.site)?.site
  const failed = (error: unknown) =>
    options.logger?.warn({ err: error }, 'rollouts are not up to date')
  const reportApp = async (): Promise<void> => {
    if (links.running) await rollouts().reportApp(site()?.version()).catch(failed)
  }
  const appPolling = new PeriodicTask(env, APP_INTERVAL_MS, reportApp)
  return {
    name: 'rollouts',
    diagnose: nothingToReport,
    operations,
    attach(parts) {
      links = parts.links
      features = parts.features
      rollouts = links.extend((sync) => new Rollouts(sync))
    },
    socketOperations: {
      async applied({ path, data }, principal) {
        assertMayReport(principal, path)
        const report = readApplied(data || '{}')
        await rollouts().report(onePath(path), report)
        return 'null'
      },
    },
    members: {
      applied: async (path, report = {}) => rollouts().report(onePath(path), report),
      async rollout(path) {
        const rollout = await rollouts().of(onePath(path))
        if (rollout.version === undefined && path !== APP_PATH) throw skerryError('NOT_FOUND', path)
        return rollout
      },
    },
    setup({ metrics }) {
      addGauge(metrics, async () =>
        links.running ? rollouts().lastKnown().catch(failed) : undefined,
      )
    },
    routes: (app, node) => rolloutRoutes(app, node, links, rollouts),
    start() {
      unwatch = store.watch((commit) => {
        if (links.running) void rollouts().noteCommit(commit)?.catch(failed)
      })
      void appPolling.wake()
      // Without an app, one report is enough: it withdraws the version of an earlier start.
      if (site() === undefined) void appPolling.stop()
    },
    stop() {
      unwatch()
      return appPolling.stop()
    },
  }
}

function addGauge(metrics: Registry, read: () => Promise<Rollout[] | void>): void {
  const gauge = new Gauge({
    name: 'skerry_rollout_nodes',
    help: 'Nodes by how far the present version of a setting is there.',
    labelNames: ['path', 'state'] as const,
    registers: [metrics],
    async collect() {
      const all = await read()
      gauge.reset()
      for (const { path, nodes } of all ?? []) {
        for (const state of ROLLOUT_STATES) gauge.set({ path, state }, 0)
        for (const { state } of nodes) gauge.inc({ path, state })
      }
    },
  })
}

function rolloutRoutes(
  app: FastifyInstance,
  node: FeatureNode,
  links: Links,
  rollouts: () => Rollouts,
): void {
  readBodiesAsJson(app)
  const reading = (request: FastifyRequest): Demand[] => [['read', pathOf(request)]]
  const changing = (request: FastifyRequest): Demand[] => [...OPERATORS, ['write', pathOf(request)]]
  // A rollout shows a setting's path, its field `version`, and errors that may quote it.
  const watching = (request: FastifyRequest): Demand[] =>
    pathOf(request) === APP_PATH ? [...MONITORS] : [...MONITORS, ...reading(request)]
  const monitors = { config: { access: MONITORS } }
  app.post('/_skerry/applied/*', { config: { access: reading } }, async (request, reply) => {
    const path = pathOf(request)
    assertMayReport(request.principal, path)
    const isEmpty = !(request.body as Buffer | undefined)?.length
    await node.applied(path, isEmpty ? {} : readApplied(jsonOf(request)))
    return reply.code(204).send()
  })
  app.get('/_skerry/rollout', monitors, async ({ principal }) => {
    const all = links.running ? await rollouts().all() : []
    return all.filter(({ path }) => path === APP_PATH || principal.may('read', path))
  })
  app.get('/_skerry/rollout/*', { config: { access: watching } }, (request) =>
    node.rollout(pathOf(request)),
  )
  app.post('/_skerry/rollout/*', { config: { access: changing } }, async (request) => {
    const path = onePath(pathOf(request))
    const before = await node.store.read(path)
    const data = node.state.text.admitted(path, jsonOf(request), writerIn(request), before)
    const nodes = targetQuery(request.raw.url!)
      .getAll('on')
      .flatMap((on) => on.split(','))
    await rollouts().beginTrial(path, data, nodes)
    return node.rollout(path)
  })
  app.delete('/_skerry/rollout/*', { config: { access: changing } }, async (request) => {
    await rollouts().cancelTrial(pathOf(request))
    return node.rollout(pathOf(request))
  })
}

/**
 * Checks that a caller may report applying a setting. This needs `read` permission on the setting's path. If
 * authentication is on, it also needs a token.
 */
function assertMayReport(principal: Principal, path: string): void {
  assertMay(principal, 'read', path)
  if (!principal.authenticated && principal !== EVERYONE) {
    throw skerryError('UNAUTHENTICATED', 'a report on a setting needs a token')
  }
}

/** Extracts the setting's path from a request: `/_skerry/rollout/settings/till` → `settings/till`. */
function pathOf({ raw }: FastifyRequest): string {
  return targetPath(raw.url!).split('/').slice(2).join('/')
}

function jsonOf({ body }: FastifyRequest): string {
  const text = bodyText(body as Buffer | undefined)
  scanData(text)
  return text.trim()
}

function onePath(path: string): string {
  const fault = pathFault(path)
  if (fault !== undefined) throw skerryError('PATH_INVALID', path, fault)
  return path
}
