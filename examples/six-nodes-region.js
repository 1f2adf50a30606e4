import { join } from 'node:path'
import Fastify from 'fastify'
import {
  createCoordinator,
  eventRoutes,
  generateKey,
  HttpTransport,
  openEventLog,
  openEngine,
} from 'skerry/events'

// One region of the example, as a process with its two nodes: six-nodes-region.js DIR REGION MEMBERS

const [dir, region, members] = process.argv.slice(2)
const all = JSON.parse(members)
await Promise.all(all.filter((member) => member.region === region).map(start))
process.send?.('listening')

async function start(self) {
  const open = (name) => openEngine(join(dir, region, self.id, name))
  const log = await openEventLog(await open('log'))
  const coordinator = createCoordinator(log, {
    id: self.id,
    replicationFactor: 3,
    // One copy here and one in each of the two other regions.
    replicationStrategy: { otherRegionReplicas: 2 },
    replicaTimeoutMs: 5000,
    retryIntervalMs: 25,
    engine: await open('hints'),
    transport: new HttpTransport(),
  })
  for (const { id, port, ...other } of all) {
    const place = other.region === region ? {} : { region: other.region }
    if (id !== self.id) coordinator.addPeer({ id, url: `http://127.0.0.1:${port}` }, place)
  }
  const app = Fastify()
  eventRoutes(app, { coordinator, log, generateKey })
  await app.listen({ host: '127.0.0.1', port: self.port })
}
