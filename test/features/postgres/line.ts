import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'

/** What happens to a `COMMIT`: the connection breaks before it or before its answer, or it never arrives. */
type Fault = 'request lost' | 'answer lost' | 'stalled'

/** An answer that PostgreSQL has given, and the line holds back. */
interface Held {
  pass(): void
  /** Breaks this one connection. */
  drop(): void
}

/** A line to PostgreSQL that can be cut, led to another server, or made to fail at the commit of a write. */
export class Line {
  port: number
  url = ''
  #isCut = false
  #trap: { text: string; fault: Fault; sprung: () => void } | undefined
  #delay: { first: string; last: string; held: (answer: Held) => void } | undefined
  readonly #sockets = new Set<Socket>()

  constructor(port: number) {
    this.port = port
  }

  static async to(url: string): Promise<Line> {
    const line = new Line(Number(new URL(url).port))
    const server = createServer({ noDelay: true }, (near) => line.#accept(near))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    line.url = url.replace(`${line.port}`, `${(server.address() as AddressInfo).port}`)
    onTestFinished(() => {
      line.cut()
      server.close()
    })
    return line
  }

  get connections(): number {
    return this.#sockets.size / 2
  }

  cut(): void {
    this.#isCut = true
    for (const socket of this.#sockets) socket.destroy()
  }

  heal(): void {
    this.#isCut = false
  }

  /** Disturbs the commit of the next transaction that contains `text`, and resolves then. */
  atCommitOf(text: string, fault: Fault): Promise<void> {
    return new Promise((sprung) => (this.#trap = { text, fault, sprung }))
  }

  /** Holds back the answer to the next statement with `last`, on a connection that has carried `first`. */
  holdAnswer(first: string, last = first): Promise<Held> {
    return new Promise((held) => (this.#delay = { first, last, held }))
  }

  #accept(near: Socket): void {
    if (this.#isCut) return void near.destroy()
    const far = connect({ port: this.port, host: '127.0.0.1', noDelay: true })
    const end = () => [near, far].forEach((each) => this.#sockets.delete(each.destroy()))
    for (const socket of [near, far]) this.#sockets.add(socket.on('error', end).on('close', end))
    far.pipe(near)
    let [isMarked, isWatched] = [false, false]
    near.on('data', (bytes) => {
      const delay = this.#delay
      isWatched ||= delay !== undefined && bytes.includes(delay.first)
      if (delay && isWatched && bytes.includes(delay.last)) {
        this.#delay = undefined
        const hold = (answer: Buffer) => {
          far.pause().unshift(answer)
          delay.held({ pass: () => far.pipe(near), drop: end })
        }
        far.unpipe(near).once('data', hold).resume()
      }
      const trap = this.#trap
      isMarked ||= trap !== undefined && bytes.includes(trap.text)
      if (!trap || !isMarked || !bytes.includes('COMMIT\0')) return void far.write(bytes)
      this.#trap = undefined
      if (trap.fault === 'request lost') end()
      if (trap.fault !== 'answer lost') return trap.sprung()
      far.unpipe(near).once('data', end).once('data', trap.sprung).resume().write(bytes)
    })
  }
}
