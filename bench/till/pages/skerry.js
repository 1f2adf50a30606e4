import { connect } from 'skerry/client'

async function storedIndexes() {
  const { indexedDB } = globalThis
  const resultOf = (request) =>
    new Promise((resolve) => (request.onsuccess = () => resolve(request.result)))
  const [name] = (await indexedDB.databases()).map((each) => each.name).sort()
  const database = await resultOf(indexedDB.open(name))
  const { indexes } = await resultOf(
    database.transaction('copies').objectStore('copies').get('\ndirectory'),
  )
  database.close()
  return indexes.filter(({ runs }) => runs).length
}

export function open(origin) {
  const client = connect(origin, { offline: true, keep: ['articles/*', 'stock/*'] })
  const list = async (options) => (await client.list('articles/*', options)).map(({ data }) => data)
  const until = (holds) =>
    new Promise((resolve) => client.sync.subscribe((state) => holds(state) && resolve()))
  // A browser sends this event when its network is back. The client then ends its pause.
  const reconnect = () => globalThis.dispatchEvent(new globalThis.Event('online'))
  // The same batch as in the till starter.
  const sell = (sale) =>
    client.batch([
      { op: 'push', path: 'sales/*', data: sale },
      ...sale.lines.map(({ id, amount }) => ({
        op: 'add',
        path: `stock/${id}`,
        data: { left: -amount },
      })),
    ])
  return {
    load: () => until(({ complete }) => complete),
    // The client stores an index for each field that a query has used.
    async index() {
      for (const orderBy of ['barcode', 'name']) await list({ orderBy, limit: 1 })
      while ((await storedIndexes()) < 2)
        await new Promise((resolve) => globalThis.setTimeout(resolve, 200))
    },
    // A count of the whole list waits until that is in memory.
    async warmUp() {
      await client.count('articles/*')
      for (const field of ['barcode', 'name'])
        await client.count('articles/*', { where: { [field]: '' } })
    },
    catchUp: () => client.sync.caughtUp(),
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
