import type { RequestListener } from 'node:http'
import type { Socket } from 'node:net'
import { nextSlice } from '../../runtime/event-loop.ts'

/** The number of pipelined requests of each connection that wait for a time slice. */
const waiting = new WeakMap<Socket, number>()

/**
 * Starts pipelined requests in time slices, and reads no more from their connection meanwhile. Node would otherwise run
 * thousands of them in one turn of the event loop.
 */
export function slicingPipelined(handle: RequestListener): RequestListener {
  return (request, response) => {
    // A response has no socket while an earlier one on its connection is unfinished.
    if (response.socket !== null) return handle(request, response)
    const { socket } = request
    // Pause again after each resume, since Node resumes a connection at the end of each request.
    if (count(socket, 1) === 1) socket.pause().on('resume', pauseAgain)
    void nextSlice().then(() => {
      if (count(socket, -1) === 0) socket.off('resume', pauseAgain).resume()
      handle(request, response)
    })
  }
}

function count(socket: Socket, change: number): number {
  return waiting.set(socket, (waiting.get(socket) ?? 0) + change).get(socket)!
}

function pauseAgain(this: Socket): void {
  this.pause()
}
