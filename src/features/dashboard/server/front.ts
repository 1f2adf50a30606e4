import type { FastifyInstance } from 'fastify'
import { EVERYTHING } from '../../../core/path.ts'
import { assertMay, type Authenticator } from '../../../server/access/access.ts'
import { asksForJson, targetQuery } from '../../../server/http/address.ts'
import { namedPlugin } from '../../../server/http/plugin.ts'
import { type Dashboard, dashboardRoutes } from './bundle.ts'
import { apiPage } from './pages/pages.ts'
import type { PagesSource } from './pages/source.ts'
import { PAGE } from './plain-page.ts'

export interface Front {
  readonly source: PagesSource
  readonly authenticator: Authenticator
  /** The built dashboard. If undefined, a plain page is served instead. */
  readonly dashboard: Dashboard | undefined
}

/**
 * Adds `GET /`, which has three responses:
 * - By default, the dashboard page. It needs no token, because legacy Go servers use it as a health check.
 * - With the query parameter `api`, the dashboard's data as JSON.
 * - If the request accepts only JSON, a list of all paths. This requires read access to all paths.
 */
export function frontRoute(
  app: FastifyInstance,
  { source, authenticator, dashboard }: Front,
): void {
  void app.register(namedPlugin('dashboard assets', dashboardRoutes(dashboard)))
  app.get('/', { config: { open: true, access: 'within' } }, async (request, reply) => {
    const { headers } = request
    const query = targetQuery(request.raw.url!)
    if (query.has('api')) {
      const principal = await authenticator.principalOf(request.raw)
      return app.capacity.scan(reply, () => apiPage(source, query, principal), principal)
    }
    void reply.header('vary', 'accept')
    if (!asksForJson(headers.accept)) {
      return dashboard?.sendPage(reply) ?? reply.type('text/html; charset=utf-8').send(PAGE)
    }
    const principal = await authenticator.principalOf(request.raw)
    assertMay(principal, 'read', EVERYTHING)
    const keys = async () => ({ keys: await source.state.peekKeys() })
    return app.capacity.scan(reply, keys, principal)
  })
}
