import { GateQueue } from '../store/gate-queue.ts'
import type { Gate } from '../store/gate.ts'
import type { Subscriber, Subscription } from './live/subscription.ts'
import type { State } from './state.ts'

// The node's program may pass on whatever it is told, so its results are output too. Skerry's own parts use the
// originals: their output waits where it leaves the node.

/** A scan is read this far ahead of the gate. Otherwise each of its items could cost a round trip to the bucket. */
const MAX_HELD_ITEMS = 100

type Method = (...given: unknown[]) => unknown

/** Makes a function whose promise settles, or whose items come, only once the gate has passed them. */
export function gateFunction(original: Method, gate: Gate, self?: object): Method {
  return (...given) => {
    const result = original.apply(self, given)
    if (result instanceof Promise) return result.finally(() => gate.wait())
    return isGenerator(result) ? gateItems(result, gate) : result
  }
}

/**
 * Makes a view of an object in which each method waits like {@link gateFunction}.
 * @param replaced the members that wait in another way
 */
export function gateMethods<T extends object>(target: T, gate: Gate, replaced: Partial<T> = {}): T {
  return new Proxy(target, {
    get(_target, name) {
      if (Object.hasOwn(replaced, name)) return replaced[name as keyof T]
      const member: unknown = Reflect.get(target, name)
      const isMethod = typeof member === 'function' && name !== 'constructor'
      return isMethod ? gateFunction(member as Method, gate, target) : member
    },
  })
}

export function gateState(state: State, gate: Gate): State {
  return gateMethods(state, gate, {
    feed: gateMethods(state.feed, gate),
    watch: (pattern, subscriber, ...rest) =>
      gateSubscriber(subscriber, gate, (gated) => state.watch(pattern, gated, ...rest)),
    keep: (pattern, subscriber, kept) =>
      gateSubscriber(subscriber, gate, (gated) => state.keep(pattern, gated, kept)),
  })
}

function gateSubscriber(
  subscriber: Subscriber,
  gate: Gate,
  subscribe: (subscriber: Subscriber) => Subscription,
): Subscription {
  const queue = new GateQueue(gate, () => subscription.drained())
  let hasEnded = false
  const subscription = subscribe({
    ...(subscriber.caller !== undefined && { caller: subscriber.caller }),
    get bufferedBytes() {
      return subscriber.bufferedBytes + queue.bytes
    },
    frame(frame) {
      if (!queue.isHolding) return subscriber.frame(frame)
      queue.hold(frame.text.length, () => {
        try {
          if (hasEnded || !subscription.isClosed) subscriber.frame(frame)
        } catch {
          subscription.end('failed')
        }
      })
    },
    ended(...reason) {
      hasEnded = true
      if (queue.bytes === 0) subscriber.ended(...reason)
      else queue.hold(0, () => subscriber.ended(...reason))
    },
  })
  return subscription
}

function isGenerator(value: unknown): value is AsyncGenerator {
  return Object.prototype.toString.call(value) === '[object AsyncGenerator]'
}

async function* gateItems<T>(items: AsyncIterable<T>, gate: Gate): AsyncGenerator<T, void> {
  const held: T[] = []
  for await (const item of items) {
    if (held.push(item) < MAX_HELD_ITEMS && gate.wait()) continue
    await gate.wait()
    yield* held.splice(0)
  }
  await gate.wait()
  yield* held
}
