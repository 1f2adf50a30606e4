import type { RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { nextSlice } from '../../runtime/event-loop.ts'

/** The most pipelined requests of one connection that run at once. */
const MAX_RUNNING = 32

/** The pipelined requests of one connection. */
interface Pipeline {
  unstarted: number
  /** The completion promises of the latest responses, oldest first. */
  readonly ends: Promise<unknown>[]
  /** The responses that wait behind an earlier one. */
  readonly queued: Set<ServerResponse>
}

const pipelines = new WeakMap<Socket, Pipeline>()

/** Starts pipelined requests in time slices, and pauses their connection. Node would run them all in one turn. */
export function slicingPipelined(handle: RequestListener): RequestListener {
  return (request, response) => {
    // A response has no socket while an earlier one on its connection is unfinished.
    if (response.socket !== null) return handle(request, response)
    const { socket } = request
    const pipeline = pipelines.get(socket) ?? pipelineOn(socket)
    pipeline.queued.add(response.once('socket', () => pipeline.queued.delete(response)))
    // Pause again after each resume, since Node resumes a connection at the end of each request.
    if (pipeline.unstarted++ === 0) socket.pause().on('resume', pauseAgain)
    const start = async (): Promise<void> => {
      await nextSlice()
      if (--pipeline.unstarted === 0) socket.off('resume', pauseAgain).resume()
      if (!socket.destroyed) handle(request, response)
    }
    const count = pipeline.ends.push(new Promise((end) => response.once('finish', () => end(0))))
    void Promise.resolve(count > MAX_RUNNING && pipeline.ends.shift()).then(start)
  }
}

function pipelineOn(socket: Socket): Pipeline {
  const pipeline: Pipeline = { unstarted: 0, ends: [], queued: new Set() }
  // End the queued responses with their connection. Node does not, so their reserved memory would never be freed.
  socket.once('close', () => pipeline.queued.forEach(abort))
  return pipelines.set(socket, pipeline).get(socket)!
}

function abort(response: ServerResponse): void {
  // Mark the response as closed. A stream piped into it later would otherwise never end.
  Object.defineProperty(response.destroy(), 'closed', { value: true }).emit('close')
}

function pauseAgain(this: Socket): void {
  this.pause()
}
