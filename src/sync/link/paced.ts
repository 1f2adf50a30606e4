import type { Env } from '../../core/env.ts'
import { atOnce, type Steps } from '../../core/turns.ts'
import { Backlog, HEAVY } from '../../state/live/backlog.ts'
import type { ChannelListener } from '../protocol/transport.ts'

/** Limits the queue of received frames. Beyond it, the oldest frames are handled at once. */
const MAX_WAITING = { frames: 1024, bytes: 4 * 1024 * 1024 }

/**
 * Passes frames on in time slices while `isBusy` returns true, and always in order. Their work then shares the event
 * loop with other long work, and pauses while a small write is late.
 */
export function paced(env: Env, isBusy: () => boolean, listener: ChannelListener): ChannelListener {
  const waiting: Uint8Array[] = []
  const slices = new Backlog(env)
  let bytes = 0
  const passOn = (): void => {
    bytes -= waiting[0]!.length
    listener.frame(waiting.shift()!)
  }
  function* passingOn(): Steps<void> {
    while (waiting.length > 0) yield passOn()
  }
  return {
    frame(frame) {
      if (waiting.length === 0 && !(env.nextSlice && isBusy())) return listener.frame(frame)
      bytes += frame.length
      if (waiting.push(frame) === 1) slices.add(passingOn(), HEAVY)
      while (waiting.length > MAX_WAITING.frames || bytes > MAX_WAITING.bytes) passOn()
    },
    closed(reason) {
      atOnce(passingOn())
      listener.closed(reason)
    },
  }
}
