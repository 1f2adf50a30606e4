import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { Deferred } from '../../../src/core/deferred.ts'

/** A bad line to a node. All its connections share one queue each way, as behind a modem. */
export class Line {
  /** The bytes that were put on the line, both ways. */
  bytes = 0
  bytesPerSecond = Infinity
  /** The counts of bytes at which the line drops its connections. */
  cuts: number[] = []
  /** The count of bytes from which the line is down. */
  downFrom = Infinity
  target: string
  url = ''
  readonly #sockets = new Set<Socket>()
  readonly #freeMs = [0, 0]
  readonly #queues = [Promise.resolve(), Promise.resolve()]
  readonly #server = createServer({ noDelay: true }, (near) => {
    const far = connect({
      port: Number(new URL(this.target).port),
      host: '127.0.0.1',
      noDelay: true,
    })
    this.#join(near, far, 0)
    this.#join(far, near, 1)
  })

  constructor(target: string) {
    this.target = target
  }

  /** @param atEnd takes the function that closes the line */
  static async to({ url }: { url: string }, atEnd: (close: () => void) => void): Promise<Line> {
    const line = new Line(url)
    await once(line.#server.listen(0, '127.0.0.1'), 'listening')
    line.url = `http://127.0.0.1:${(line.#server.address() as AddressInfo).port}`
    atEnd(() => {
      line.#server.close()
      line.down()
    })
    return line
  }

  down(): void {
    this.downFrom = 0
    this.#drop()
  }

  up(): void {
    this.downFrom = Infinity
  }

  /** Holds back what goes to the node (`up`) or comes from it. Returns a function that lets it through. */
  hold(direction: 'up' | 'down'): () => void {
    const [way, released] = [direction === 'up' ? 0 : 1, new Deferred<void>()]
    this.#queues[way] = this.#queues[way]!.then(() => released.promise)
    return () => released.resolve()
  }

  #drop(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  #join(from: Socket, to: Socket, way: number): void {
    this.#sockets.add(from)
    from.on('error', () => to.destroy())
    from.on('close', () => {
      this.#sockets.delete(from)
      to.destroy()
    })
    from.on('data', (data: Buffer) => {
      if (this.bytes >= this.downFrom) return this.#drop()
      this.bytes += data.length
      if (this.bytes >= this.cuts[0]! && this.cuts.shift()) return this.#drop()
      const nowMs = performance.now()
      const dueMs = (this.#freeMs[way] =
        Math.max(nowMs, this.#freeMs[way]!) + (1000 * data.length) / this.bytesPerSecond)
      const due = dueMs > nowMs && new Promise((resolve) => setTimeout(resolve, dueMs - nowMs))
      this.#queues[way] = this.#queues[way]!.then(() => due).then(() => void to.write(data))
    })
  }
}
