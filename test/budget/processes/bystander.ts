/** Another caller of a node. It reads and writes one small entry again and again, and reports its longest waits. */
import { Agent, request } from 'node:http'
import type { Waits } from '../bystander.ts'

const url = `${process.argv[2]}/bystander`
const agent = new Agent({ keepAlive: true })
let waits = { readMs: 0, writeMs: 0 }

function send(method: string, body?: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, agent }, (response) => {
      if (response.statusCode === 200) response.on('end', resolve).resume()
      else reject(new Error(`${method} of the bystander got ${response.statusCode}`))
    })
    sent.on('error', reject).end(body)
  })
}

async function measure(wait: keyof Waits, ask: (count: number) => Promise<void>): Promise<never> {
  for (let count = 0; ; count++) {
    const fromMs = performance.now()
    await ask(count)
    waits[wait] = Math.max(waits[wait], performance.now() - fromMs)
    // Pace the requests, so that the bystander is no load of its own.
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}

await send('POST', '0')
void measure('readMs', () => send('GET'))
void measure('writeMs', (count) => send('POST', String(count)))
process.on('message', () => {
  process.send!(waits satisfies Waits)
  waits = { readMs: 0, writeMs: 0 }
})
process.on('disconnect', () => process.exit())
process.send!('ready')
