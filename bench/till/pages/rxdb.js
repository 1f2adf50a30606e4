import { createRxDatabase } from 'rxdb/plugins/core'
import { replicateCouchDB } from 'rxdb/plugins/replication-couchdb'
import { getRxStorageDexie } from 'rxdb/plugins/storage-dexie'

function indexedBy(...indexes) {
  const required = ['id', ...indexes]
  const properties = Object.fromEntries(
    required.map((name) => [name, { type: 'string', maxLength: 60 }]),
  )
  return { schema: { version: 0, type: 'object', primaryKey: 'id', indexes, required, properties } }
}

export async function open(origin) {
  const storage = getRxStorageDexie()
  const database = await createRxDatabase({ name: 'till', storage, multiInstance: false })
  const { articles, sales } = await database.addCollections({
    articles: indexedBy('barcode', 'name'),
    sales: indexedBy(),
  })
  async function replicate(collection, direction) {
    const { name } = collection
    const options = { replicationIdentifier: name, collection, url: `${origin}/${name}/` }
    const replication = replicateCouchDB({ ...options, live: false, ...direction })
    await replication.awaitInitialReplication()
    await replication.cancel()
  }
  const pull = () => replicate(articles, { pull: { batchSize: 2000 } })
  const list = async (query) => (await articles.find(query).exec()).map((each) => each.toJSON())
  const byName = (name, limit) => list({ selector: { name }, sort: [{ name: 'asc' }], limit })
  let pages = 0
  return {
    load: pull,
    pull,
    find: async (barcode) => (await list({ selector: { barcode }, index: ['barcode'] }))[0],
    // RxDB caches answers, so each query differs. Digits sort before all names.
    page: (limit) => byName({ $gte: `${pages++}` }, limit),
    prefix: (start, limit) => byName({ $gte: start, $lte: `${start}\uffff` }, limit),
    sell: (sale) => sales.insert(sale),
    sellAll: (all) => sales.bulkInsert(all),
    deliver: () => replicate(sales, { push: { batchSize: 1000 } }),
  }
}
