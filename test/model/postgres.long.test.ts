import { newName, timeoutMs, withPostgres } from '../features/postgres/scene.ts'
import { Node } from './node.ts'
import { modelTest } from './scene.ts'

const postgres = withPostgres()

modelTest('two servers on PostgreSQL answer as one node', {
  runs: 8,
  async nodes() {
    // Each kill of the holder costs a lease, so it is shorter than in other tests.
    const store = { name: newName(), leaseMs: 10_000, timeoutMs }
    const options = { postgresStore: { url: postgres.url, options: store } }
    return [await Node.open(options), await Node.open(options)]
  },
})
