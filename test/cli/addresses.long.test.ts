import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { runningNode } from '../server/running.ts'
import { run } from './command.ts'

/** Serves a node below `/state`, WebSockets included. `strays` are the requests outside that path. */
async function prefixProxy(url: string) {
  const strays: string[] = []
  const proxy = createServer((client) => {
    const node = connect(Number(new URL(url).port), '127.0.0.1')
    node.on('error', () => client.destroy()).pipe(client)
    client.on('error', () => node.destroy()).on('close', () => node.destroy())
    client.on('data', (bytes: Buffer) => {
      const text = bytes.toString('latin1')
      strays.push(...(/^[A-Z]+ \/(?!state\/)\S*/.exec(text) ?? []))
      node.write(text.replace(/^([A-Z]+) \/state\//, '$1 /'), 'latin1')
    })
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
  return { host: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, strays }
}

test(
  'bench takes an address as other commands do: without a scheme, and with the path of a proxy',
  { timeout: 120_000 },
  async () => {
    const { url, state } = await runningNode()
    const { host, strays } = await prefixProxy(url)
    const ended = await run(['bench', '--seconds', '0.05', '--against', `${host}/state`])
    expect(ended.code, ended.stderr).toBe(0)
    expect(strays.slice(0, 3)).toEqual([])
    expect(await state.keys()).toEqual([])
  },
)
