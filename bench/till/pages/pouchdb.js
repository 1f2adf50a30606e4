import PouchDB from 'pouchdb'
import indexedDb from 'pouchdb-adapter-indexeddb'
import find from 'pouchdb-find'

PouchDB.plugin(find).plugin(indexedDb)

export function open(origin) {
  // This adapter uses the indexes of IndexedDB. The default one is far slower.
  const adapter = 'indexeddb'
  const articles = new PouchDB('articles', { adapter, revs_limit: 10 })
  const sales = new PouchDB('sales', { adapter })
  const remote = (name) => new PouchDB(`${origin}/${name}`, { skip_setup: true })
  const pull = () =>
    articles.replicate.from(remote('articles'), { batch_size: 2000, checkpoint: 'target' })
  const byName = async (name, limit) =>
    (await articles.find({ selector: { name }, sort: ['name'], limit })).docs
  const documentOf = (sale) => ({ _id: sale.id, ...sale })
  return {
    load: pull,
    pull,
    async index() {
      for (const field of ['barcode', 'name'])
        await articles.createIndex({ index: { fields: [field] } })
    },
    find: async (barcode) => (await articles.find({ selector: { barcode } })).docs[0],
    page: (limit) => byName({ $gte: '' }, limit),
    prefix: (start, limit) => byName({ $gte: start, $lte: `${start}\uffff` }, limit),
    sell: (sale) => sales.put(documentOf(sale)),
    sellAll: (all) => sales.bulkDocs(all.map(documentOf)),
    deliver: () => sales.replicate.to(remote('sales'), { batch_size: 1000, checkpoint: 'source' }),
  }
}
