import { randomInt } from 'node:crypto'
import { createServer } from 'node:net'

/** Stay below the ports that the system hands out, so that no other test is given one between this look and its use. */
const FIRST = 20_000

/** Give each of 16 workers ports of its own, to take in turn. So an unbound port is never given out twice. */
const OF_WORKER = 640
const first = FIRST + (Number(process.env['VITEST_POOL_ID'] ?? 0) % 16) * OF_WORKER
let next = randomInt(OF_WORKER)

/** A port that nobody listens on. */
export async function freePort(): Promise<number> {
  const port = first + (next++ % OF_WORKER)
  const server = createServer()
  const isFree = await new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false)).listen(port, '127.0.0.1', () => resolve(true))
  })
  if (!isFree) return freePort()
  await new Promise((resolve) => server.close(resolve))
  return port
}
