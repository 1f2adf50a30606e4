import { connect } from 'skerry/client'

export function open(origin) {
  const client = connect(origin, { offline: true, keep: ['articles/*'] })
  const list = async (options) => (await client.list('articles/*', options)).map(({ data }) => data)
  const until = (holds) =>
    new Promise((resolve) => client.sync.subscribe((state) => holds(state) && resolve()))
  // A browser sends this event when its network is back. The client then ends its pause.
  const reconnect = () => globalThis.dispatchEvent(new globalThis.Event('online'))
  const sell = (sale) => client.push('sales/*', sale)
  return {
    load: () => until(({ complete }) => complete),
    async pull() {
      reconnect()
      await until(({ loading }) => loading)
      await until(({ loading }) => !loading)
    },
    find: async (barcode) => (await list({ where: { barcode } }))[0],
    page: (limit) => list({ orderBy: 'name', limit }),
    prefix: (startsWith, limit) =>
      list({ where: { name: { startsWith } }, orderBy: 'name', limit }),
    sell,
    sellAll: (sales) => Promise.all(sales.map(sell)),
    deliver() {
      reconnect()
      return until(({ pending }) => pending === 0)
    },
  }
}
