import { nothingToReport } from '../../../core/fleet/findings.ts'
import type { Plugin } from '../../../server/feature.ts'
import type { Metrics } from './metrics.ts'

export const metrics: Plugin = {
  async open() {
    const loaded = await import('./metrics.ts')
    let metrics: Metrics | undefined
    return {
      name: 'metrics',
      diagnose: nothingToReport,
      attach: (parts) => (metrics = new loaded.Metrics(parts)),
      routes: (app) => metrics?.serve(app),
      answered: (request, response, ms) => metrics?.requests.answered(request, response, ms),
      refused(code, request) {
        if (request) metrics?.requests.refused(request)
        metrics?.refusals.inc({ code })
      },
      stop: () => metrics?.close(),
    }
  },
}
