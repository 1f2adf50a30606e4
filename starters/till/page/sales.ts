import { type BatchWrite, ClientError, type FileReference, type TypedClient } from 'skerry/client'

export interface Line {
  article: string
  name: string
  cents: number
  count: number
}

/** All data of the till. The compiler checks each read and write against it. */
export type Paths = {
  'articles/*': { name: string; cents: number; barcode?: string; picture?: FileReference }
  'stock/*': { left: number }
  'sales/*': { cashier: string; cents: number; lines: Line[] }
}

export type Shop = TypedClient<Paths>

export function totalOf(lines: Line[]): number {
  return lines.reduce((sum, { cents, count }) => sum + cents * count, 0)
}

/** The customer has paid for a refused sale, so each connection tries it again. Returns a function that ends this. */
export function retrySales({ sync }: Shop): () => void {
  async function retryOwn() {
    await sync.caughtUp()
    const { refused, principal } = sync.state
    // Another cashier's sale must not succeed just because a supervisor is next.
    const own = refused.filter(
      ({ held, write }) => held && (write.author ?? principal) === principal,
    )
    await Promise.all(own.map(({ write }) => sync.retry(write.path)))
  }
  let wasOnline = sync.state.online
  return sync.subscribe(({ online }) => {
    const hasConnected = online && !wasOnline
    wasOnline = online
    if (hasConnected) retryOwn().catch(console.error)
  })
}

/** Books a sale together with its stock moves. Resolves once it is safe on this device. */
export async function sell(shop: Shop, cashier: string, lines: Line[]): Promise<void> {
  const sale = { cashier, cents: totalOf(lines), lines }
  // Additions of several tills all count. With `set`, the last till would win.
  const moves = lines.map(({ article, count }): BatchWrite<Paths> => {
    return { op: 'add', path: `stock/${article}`, data: { left: -count } }
  })
  try {
    await shop.batch([{ op: 'push', path: 'sales/*', data: sale }, ...moves])
  } catch (error) {
    // A refused sale stays on the device for `retrySales`, so ringing it up again would book it twice.
    if (!(error instanceof ClientError && error.held)) throw error
  }
}
