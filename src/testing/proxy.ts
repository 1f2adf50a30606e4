import { once } from 'node:events'
import { type AddressInfo, type Server, type Socket, connect, createServer } from 'node:net'

/**
 * A TCP proxy in front of a node, for simulating a partition. After a cut, open connections are reset and
 * new ones refused, while the processes on both ends keep running.
 * @example
 * const line = await LinkProxy.open(office.url)
 * const shop = await createServer({ memory: true, port: 0, leader: line.url })
 * line.cut()
 */
export class LinkProxy {
  readonly #server: Server
  readonly #target: URL
  readonly #sockets = new Set<Socket>()
  #cut = false
  #refused = 0

  /** Wraps a TCP server. Call {@link open} instead, which also starts the server. */
  constructor(server: Server, target: URL) {
    this.#server = server
    this.#target = target
    server.on('connection', (socket) => this.#accept(socket))
  }

  /** Opens a proxy, on a free port of this machine, for the node at `url`. */
  static async open(url: string): Promise<LinkProxy> {
    const server = createServer()
    const proxy = new LinkProxy(server, new URL(url))
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    return proxy
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** Connections refused since the last disconnect. */
  get refused(): number {
    return this.#refused
  }

  /** Disconnects the link, and returns the number of dropped connections. */
  cut(): number {
    this.#cut = true
    this.#refused = 0
    return this.#reset() / 2
  }

  /** Lets new connections through again. */
  heal(): void {
    this.#cut = false
  }

  close(): void {
    this.#server.close()
    this.#reset()
  }

  #reset(): number {
    const { size } = this.#sockets
    for (const socket of this.#sockets) socket.resetAndDestroy()
    return size
  }

  #accept(socket: Socket): void {
    if (this.#cut) {
      this.#refused++
      socket.resetAndDestroy()
      return
    }
    const onward = connect(Number(this.#target.port || 80), this.#target.hostname)
    this.#follow(socket, onward)
    this.#follow(onward, socket)
    socket.pipe(onward).pipe(socket)
  }

  /** Tracks one side of a proxied connection, and destroys the other side when it closes. */
  #follow(socket: Socket, other: Socket): void {
    this.#sockets.add(socket)
    socket.on('error', () => other.destroy())
    socket.on('close', () => {
      this.#sockets.delete(socket)
      other.destroy()
    })
  }
}
