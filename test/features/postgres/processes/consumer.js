// A member whose shared consumer adds readings to totals. After a message, it dies between an addition and its save.
import { createServer } from '../../../../dist/src/index.js'

const options = JSON.parse(process.argv[2])
const node = await createServer(options)
let mustDie = false
process.on('disconnect', () => process.exit())
process.on('message', () => {
  mustDie = true
  process.send({})
})
await node.listen()
const worker = (await node.joined()).worker(options.id)

async function total(events) {
  for (const { key, event } of events) {
    const once = { idempotencyKey: key, commit: 'QUORUM', commitTimeoutMs: 60_000 }
    await node.state.add(`totals/${event.meter}`, { wh: event.wh }, once)
    await new Promise((resolve) => process.send({ key }, resolve))
  }
  if (mustDie) process.kill(process.pid, 'SIGKILL')
}

node.events.consumeBatches('totals', total, { worker, by: 'meter', batchSize: 5, from: '' })
await worker.start()
process.send({})
