import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { WebSocket } from 'ws'
import type { Channel, ChannelListener } from '../../sync/protocol/transport.ts'
import { isLoopback } from '../access/host.ts'
import { hostAndPort } from '../http/address.ts'
import { closeReason } from './reason.ts'
import { renewalIn } from './renewal.ts'

const CLOSED_NORMALLY = 1000
const CLOSED_FOR_TEXT = 1003

/** Carries a replication link's frames over a WebSocket. The socket stays paused until `listen` is called. */
export class SocketChannel implements Channel {
  readonly #socket: WebSocket
  readonly #stream: Duplex
  #listener: ChannelListener | undefined
  #failure: string | undefined

  /** @param stream the WebSocket's underlying connection */
  constructor(socket: WebSocket, stream: Duplex) {
    this.#socket = socket
    this.#stream = stream
    socket.pause()
    socket.on('message', (data, isBinary) => {
      // `binaryType` is left at 'nodebuffer', so each message is one Buffer.
      if (isBinary) this.#listener?.frame(data as Buffer)
      else if (renewalIn(data as Buffer, isBinary) === undefined)
        socket.close(CLOSED_FOR_TEXT, 'a link carries binary frames')
    })
    socket.on('error', (error) => (this.#failure = error.message))
    socket.on('close', (code, reason) => {
      const said = reason.toString() || `the connection ended with code ${code}`
      this.#end(this.#failure ?? said)
    })
  }

  listen(listener: ChannelListener): void {
    this.#listener = listener
    this.#socket.resume()
  }

  send(frame: Uint8Array): void {
    if (this.#socket.readyState === this.#socket.OPEN) this.#socket.send(frame, { binary: true })
  }

  get receivedBytes(): number | undefined {
    return (this.#stream as Partial<Socket>).bytesRead
  }

  get remoteAddress(): string | undefined {
    const { remoteAddress, remotePort } = this.#stream as Partial<Socket>
    return remoteAddress === undefined ? undefined : hostAndPort(remoteAddress, remotePort ?? 0)
  }

  get isRemote(): boolean {
    const { remoteAddress } = this.#stream as Partial<Socket>
    return remoteAddress !== undefined && !isLoopback(remoteAddress)
  }

  close(reason: string): void {
    this.#end(reason)
    // A paused socket would not read the peer's answer, and so keep both sides waiting for a timeout.
    this.#socket.resume()
    this.#socket.close(CLOSED_NORMALLY, closeReason(reason))
  }

  #end(reason: string): void {
    const listener = this.#listener
    this.#listener = undefined
    listener?.closed(reason)
  }
}
