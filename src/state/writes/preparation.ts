import type { Steps, Turns } from '../../core/turns.ts'
import type { Write } from '../../store/store.ts'

/** Limits how often a request leaves its commit, so that other writes to its entry can't starve it. */
const MAX_POSTPONEMENTS = 3

/** Run this many steps of a preparation inside the commit, since leaving would cost more than such short work. */
const STEPS_IN_COMMIT = 32

/** Rolls a request back, and carries the rest of its preparation out of the commit. */
class Postponement extends Error {
  steps!: Steps<void>
}

/**
 * Submits writes so that their patches and filters hold up no other write. A commit may find such work undone: the
 * entry has changed since the plan, or a push gets its path only there. The work then runs outside, and the writes are
 * submitted again, so later writes may overtake them.
 */
export async function submitPrepared<W extends Pick<Write, 'prepare'>, T>(
  writes: readonly W[],
  turns: Turns,
  submit: (writes: readonly W[]) => Promise<T>,
): Promise<T> {
  const leaving = writes.map((one) => (one.prepare ? { ...one, prepare: brief(one.prepare) } : one))
  for (let postponements = 0; postponements < MAX_POSTPONEMENTS; postponements++) {
    try {
      return await submit(leaving)
    } catch (error) {
      if (!(error instanceof Postponement)) throw error
      await turns.run(error.steps)
    }
  }
  return submit(writes)
}

function brief(prepare: NonNullable<Write['prepare']>): Write['prepare'] {
  return function* (held, path, isAside) {
    const steps = prepare(held, path)
    // Stay if that holds up no small write. Each request that leaves takes its copies of the entry along.
    if (isAside) return yield* steps
    for (let count = 1; !steps.next().done; count++) {
      if (count === STEPS_IN_COMMIT) throw Object.assign(new Postponement(), { steps })
      yield
    }
  }
}
