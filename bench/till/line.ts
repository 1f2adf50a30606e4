import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'

const HOST = '127.0.0.1'
const PAGE = `<meta charset=utf-8><link rel=icon href=data:,><script>
  blocks = []
  new PerformanceObserver((tasks) => blocks.push(...tasks.getEntries())).observe({ type: 'longtask' })
</script><script src=/till.js></script>`

/**
 * Serves a till's page, and passes all else to its server while the line is up. It compresses the answers over HTTP.
 */
export async function openLine(port: number, script: string) {
  const sockets = new Set<Socket>()
  let isUp = false

  function serve(asked: IncomingMessage, answer: ServerResponse): void {
    const { url: path, method, headers } = asked
    if (path === '/till') return void answer.setHeader('content-type', 'text/html').end(PAGE)
    if (path === '/till.js')
      return void answer.setHeader('cache-control', 'max-age=3600').end(script)
    if (!isUp) return void answer.destroy()
    const passed = request({ host: HOST, port, path, method, headers, agent: false }, (from) => {
      const head = { 'content-type': 'application/json', 'content-encoding': 'gzip' }
      answer.writeHead(from.statusCode!, head)
      pipeline(from, createGzip(), answer).catch(() => answer.destroy())
    })
    asked.pipe(passed.on('error', () => answer.destroy()))
  }

  function upgrade({ url, headers }: IncomingMessage, near: Duplex): void {
    if (!isUp) return void near.destroy()
    const far = connect({ host: HOST, port, noDelay: true })
    const lines = Object.entries(headers).map((header) => `${header.join(': ')}\r\n`)
    far.write(`GET ${url} HTTP/1.1\r\n${lines.join('')}\r\n`)
    pipeline(near, far, near).catch(() => far.destroy())
  }

  const front = createServer(serve).on('upgrade', upgrade)
  front.on('connection', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))))
  await once(front.listen(0, HOST), 'listening')
  const cut = (): void => {
    isUp = false
    for (const socket of sockets) socket.destroy()
  }
  return {
    url: `http://${HOST}:${(front.address() as AddressInfo).port}/till`,
    restore: () => void (isUp = true),
    cut,
    close(): void {
      cut()
      front.close()
    },
  }
}
