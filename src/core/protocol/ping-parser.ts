import type { LiveRequest } from './requests.ts'

/** One meaning of a `ping`. `ping.ts` and `reports.ts` describe each. A report is still JSON text. */
export type Ping =
  | { readonly kind: 'alive' | 'pieces' | 'time' }
  | { readonly kind: 'device' | 'refusals'; readonly report: string }

/** Lists what a ping means. A report of refused writes may come with a setting or the time, and is then the last. */
export function meaningsOf({ path, data }: LiveRequest): Ping[] {
  if (path === 'device') return [{ kind: 'device', report: data }]
  const refusals: Ping[] = data === '' ? [] : [{ kind: 'refusals', report: data }]
  if (path === 'pieces' || path === 'time') return [{ kind: path }, ...refusals]
  return [{ kind: 'alive' }, ...refusals]
}
