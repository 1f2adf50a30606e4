import type { Plugin } from '../../server/feature.ts'
import { webhookOptions } from './server/table.ts'

export type { WebhookOptions } from './server/table.ts'

export const webhooks: Plugin = {
  options: webhookOptions,
  adjust(all) {
    const files = Object.values(all.webhooks).flatMap((hook) => [hook.secretFile, hook.headersFile])
    return { ...all, privatePaths: [...all.privatePaths, ...files] }
  },
  open: async (context) => (await import('./server/feature.ts')).webhooksFeature(context),
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** The number of webhooks; absent without any. */
    readonly webhookCount?: number
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof webhookOptions> {}
}
