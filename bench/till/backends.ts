import { ask, startCouchDb } from '../lib/couchdb.ts'
import { startNode } from '../lib/node.ts'
import { freePort } from '../lib/program.ts'
import type { Article } from './catalogue.ts'

/** The server that a till syncs with. */
export interface Backend {
  readonly port: number
  /** Writes up to 1,000 articles. */
  write(articles: readonly Article[]): Promise<unknown>
  countSales(): Promise<number>
  /** Absent if the server has no counters, so that a sale moves no stock. */
  readonly stock?: {
    /** Gives up to 1,000 articles a stock of 0. */
    create(articles: readonly Article[]): Promise<unknown>
    total(): Promise<number>
  }
  restart(): Promise<void>
  stop(): Promise<void>
}

export async function skerryBackend(): Promise<Backend> {
  // A node compresses for each client on another machine.
  const server = { port: await freePort() }
  let node = await startNode('--compress', 'always', '--port', `${server.port}`)
  return {
    ...server,
    write(articles) {
      const writes = articles.map((data) => ({ op: 'set', path: `articles/${data.id}`, data }))
      return ask(server, 'POST', '_skerry/batch', writes)
    },
    countSales: async () => (await ask<{ count: number }>(server, 'GET', 'sales/*?count')).count,
    stock: {
      create(articles) {
        const data = { left: 0 }
        const writes = articles.map(({ id }) => ({ op: 'set', path: `stock/${id}`, data }))
        return ask(server, 'POST', '_skerry/batch', writes)
      },
      async total() {
        const entries = await ask<{ data: { left: number } }[]>(server, 'GET', 'stock/*')
        return entries.reduce((sum, { data }) => sum + data.left, 0)
      },
    },
    restart: async () => void (node = await node.restart()),
    stop: () => node.stop(),
  }
}

export async function couchDbBackend(): Promise<Backend> {
  const server = await startCouchDb('articles', 'sales')
  const revisions = new Map<string, string>()
  return {
    ...server,
    async write(articles) {
      const docs = articles.map(({ id, ...rest }) => ({
        _id: id,
        _rev: revisions.get(id),
        ...rest,
      }))
      type Results = { id: string; rev: string }[]
      const results = await ask<Results>(server, 'POST', 'articles/_bulk_docs', { docs })
      for (const { id, rev } of results) revisions.set(id, rev)
    },
    countSales: async () => (await ask<{ doc_count: number }>(server, 'GET', 'sales')).doc_count,
  }
}
