import type { IncomingMessage, RequestListener } from 'node:http'
import type { Socket } from 'node:net'
import { turnEnd } from '../../runtime/event-loop.ts'

/** The number of waiting requests at which a connection is paused. While paused, it can't detect a disconnect. */
const MAX_WAITING = 32

/** The requests of a connection that wait for an earlier one. */
interface Queue {
  waiting: number
  newest: IncomingMessage
  /** Called with the next request that joins. */
  onNext?: ((request: IncomingMessage) => void) | undefined
}

const queues = new WeakMap<Socket, Queue>()

/** Runs the pipelined requests of a connection one after the other. Node would run them all at once. */
export function oneAtATime(handle: RequestListener): RequestListener {
  return (request, response) => {
    // A response has no socket while an earlier one on its connection is unfinished.
    if (response.socket !== null) return handle(request, response)
    const { socket } = request
    const queue = queues.get(socket) ?? { waiting: 0, newest: request }
    queues.set(socket, queue)
    queue.newest = request
    queue.onNext?.(request)
    queue.onNext = undefined
    // Pause again after each resume, since Node resumes a connection at the end of each request.
    if (++queue.waiting === MAX_WAITING) socket.pause().on('resume', pauseAgain)
    const start = (): void => {
      if (--queue.waiting === MAX_WAITING - 1) socket.off('resume', pauseAgain).resume()
      if (!socket.destroyed) handle(request, response)
    }
    response.once('socket', () => void turnEnd().then(start))
  }
}

/**
 * Gives an overdue request more time while earlier ones of its connection wait. Node's timeout also runs while this
 * node itself reads nothing, and would cost the client all outstanding answers.
 * @param timeOut called unless the request arrives in full before a check finds that nothing waits
 */
export function timeOutUnlessQueued(socket: Socket, checkMs: number, timeOut: () => void): void {
  const queue = queues.get(socket)
  if (!queue?.waiting) return timeOut()
  let overdue = queue.newest.complete ? undefined : queue.newest
  if (overdue === undefined) queue.onNext = (request) => (overdue = request)
  const check = (): void => {
    if (socket.destroyed || overdue?.complete) return
    if (queue.waiting > 0) timer.refresh()
    else timeOut()
  }
  const timer = setTimeout(check, checkMs).unref()
}

function pauseAgain(this: Socket): void {
  this.pause()
}
