/** A node in a process of its own, so that a test can limit its heap and see it end. */
import { createServer, type Filters } from '../../../src/index.ts'
import { silent } from '../../../src/server/log.ts'
import type { CappedOptions } from '../node.ts'

/** Changes the data without copying it. */
function marked<T>(data: T, mark: string): T {
  if (Array.isArray(data)) data[0] = mark
  else if (typeof data === 'object' && data !== null) Object.assign(data, { mark })
  return data
}

const FUNCTIONS: Filters = {
  'filtered/*': {
    write: (_path, data: unknown) => marked(data, 'written'),
    read: (_path, { data }) => ({ data: marked<unknown>(data, 'read') }),
    onChange: () => undefined,
  },
  'brief/*': { read: (_path, { data }) => ({ data: { ...(data as object), text: undefined } }) },
  'ranked/*': { readList: (_path, entries) => entries.slice(0, 10) },
  'many/*': { delete: () => undefined, onChange: () => undefined },
}

const { entries = 0, horizon, ...options } = JSON.parse(process.argv[2]!) as CappedOptions
// Log the cause of each 500, which its answer leaves out.
const logger = { ...silent, error: console.error }
const filters = { ...FUNCTIONS, ...options.filters }
const server = await createServer({ port: 0, memory: true, logger, ...options, filters })
await fill('small', entries)
if (horizon) await server.store.raiseHorizons([{ key: '**', stamp: BigInt(horizon) }])
await server.listen()

process.on('message', (asked: 'heap' | [string, number]) => {
  if (asked !== 'heap') return void fill(...asked).then(() => process.send!(0))
  gc!()
  process.send!(process.memoryUsage().heapUsed / 1e6)
})
process.on('disconnect', () => process.exit())
process.send!(server.url)

async function fill(parent: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += 1000) {
    const writes = Array.from({ length: Math.min(1000, count - from) }, (_, n) => {
      const at = from + n
      const data = `{"name7":${at % 1000},"name8":${at},"by":"${server.id.slice(0, 8)}"}`
      return { op: 'set', path: `${parent}/${at}`, data } as const
    })
    await server.state.text.batch(writes)
    await new Promise((resolve) => setImmediate(resolve))
  }
}
