import type { Plugin } from '../../server/feature.ts'
import type { Routes } from './server/document.ts'

export type { Routes }

export const openapi: Plugin = {
  async open() {
    const routes = new (await import('./server/document.ts')).Routes()
    return {
      name: 'openapi',
      members: { routes },
      attach: ({ app, allFeatures }) => routes.record(app, allFeatures),
      routes: (app) => routes.serve(app),
    }
  },
}

declare module '../../server/feature.ts' {
  interface FeatureNode {
    /** The node's HTTP routes, and the OpenAPI document that describes them. */
    readonly routes: Routes
  }
}
