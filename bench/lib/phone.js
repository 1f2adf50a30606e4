// One start of a phone for `bench/reload.ts`. It prints the main thread's processor time until the answer, in ms.
import { ok } from 'node:assert'
import process from 'node:process'
import { DatabaseSync } from 'node:sqlite'
import { setImmediate } from 'node:timers'
import { WebSocket } from 'ws'
import { connect, sqliteStorage } from '../../dist/src/client.js'

const GLOB = 'articles/*'
const LIMIT = 20

const [url, token, file, read] = process.argv.slice(2)
const database = new DatabaseSync(file)
const storage = sqliteStorage({
  execAsync: async (sql) => database.exec(sql),
  runAsync: async (sql, values) => database.prepare(sql).run(...values),
  getAllAsync: async (sql, values) => database.prepare(sql).all(...values),
})
const { promise: greetedOrFailed, resolve } = Promise.withResolvers()
class ObservedSocket extends WebSocket {
  constructor(...given) {
    super(...given)
    this.once('close', resolve)
  }

  // A client reports its device once it has applied the node's greeting.
  send(text) {
    if (text.includes('"path":"device"')) this.once('message', () => setImmediate(resolve))
    super.send(text)
  }
}
const before = process.threadCpuUsage()
const keep = [{ glob: GLOB, index: ['name'] }]
const client = connect(url, { offline: 'phone', token, storage, keep, WebSocket: ObservedSocket })
const list = async (query) =>
  ok((await client.list(GLOB, { ...query, limit: LIMIT })).length === LIMIT)
const reads = {
  sync: () => client.sync.caughtUp(),
  page: () => list({ orderBy: 'name' }),
  count: () => client.count(GLOB),
  search: () => list({ search: { text: 'smoked salm', fields: ['name', 'supplier'] } }),
}
// An app draws its first screen before it reads, and a near node has greeted it by then.
await greetedOrFailed
if (!client.sync.state.ready)
  await new Promise((ready) => client.sync.subscribe((state) => state.ready && ready()))
await reads[read]()
const { user, system } = process.threadCpuUsage(before)
process.stdout.write(`${(user + system) / 1000}`)
await client.close()
