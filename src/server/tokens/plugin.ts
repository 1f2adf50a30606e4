import type { Plugin } from '../feature.ts'
import { tokenOptions } from './table.ts'

export type { JwtOptions, Roles } from './table.ts'

export const tokens: Plugin = {
  options: tokenOptions,
  adjust: (options) => ({
    ...options,
    authenticates: Boolean(options.tokenFile ?? options.roles ?? options.jwt),
    privatePaths: [...options.privatePaths, options.tokenFile],
  }),
  async authenticate(options, env) {
    // Loaded on demand: it pulls in the schema validator and the JWT library.
    const { Authentication } = await import('./authentication.ts')
    return new Authentication(options, env).start()
  },
}

declare module '../options/resolve.ts' {
  interface OptionTable extends Readonly<typeof tokenOptions> {}
}
