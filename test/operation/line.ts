import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'

/** A line to a node on this machine, which a test can break or slow down. */
export class Line {
  /** While true, bytes from the node wait for {@link carry}. */
  isThin = false
  readonly #server = createServer({ noDelay: true })
  readonly #sockets = new Set<Socket>()
  readonly #queue: { to: Socket; bytes: Buffer }[] = []

  static async to(url: string): Promise<Line> {
    const line = new Line()
    line.#server.on('connection', (near) => line.#join(near, Number(new URL(url).port)))
    await once(line.#server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => {
      line.#server.close()
      line.reset()
    })
    return line
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** Breaks all connections; new ones pass. */
  reset(): void {
    for (const socket of this.#sockets) socket.destroy()
    this.#sockets.clear()
  }

  /** Passes on so many of the waiting bytes. */
  carry(count: number): void {
    for (let left = count; left > 0 && this.#queue.length > 0;) {
      const { to, bytes } = this.#queue.shift()!
      to.write(bytes.subarray(0, left))
      if (bytes.length > left) this.#queue.unshift({ to, bytes: bytes.subarray(left) })
      left -= bytes.length
    }
  }

  #join(near: Socket, port: number): void {
    const far = connect({ port, host: '127.0.0.1', noDelay: true })
    const end = (): void => [near, far].forEach((socket) => socket.destroy())
    for (const socket of [near, far]) this.#sockets.add(socket.on('error', end).on('close', end))
    near.pipe(far)
    far.on('data', (bytes: Buffer) => {
      if (this.isThin) this.#queue.push({ to: near, bytes })
      else near.write(bytes)
    })
  }
}
