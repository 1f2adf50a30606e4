import { test } from 'vitest'
import { override } from '../../../src/sim/override.ts'
import { ActionPause } from '../../../src/state/losses/action-pause.ts'
import type { StateOptions } from '../../../src/state/options.ts'
import { readTrail } from '../../../src/store/decisions.ts'
import { encodeRecord } from '../../../src/store/metadata.ts'
import { RECORD } from '../../../src/store/records.ts'
import { expectFoundOut } from '../../sim/seeds.ts'
import { type Defects, lossesScenario } from './losses.ts'

const expectRule = (rule: string, defects: Defects) => expectFoundOut(lossesScenario(defects), rule)

test('the checker of losses notices a node that never pauses', async () => {
  const state = (options: StateOptions) => ({
    ...options,
    pause: new ActionPause(options.store, options.env, false),
  })
  await expectRule('pause', { state })
})

test('it notices a node that forgets its own decisions', async () => {
  const state = (options: StateOptions) => {
    const forgetful = override(options.store, {
      noteNow: (store, name: string) =>
        name === RECORD.lastDecisions ? forgetOlder(store.noteNow(name)) : store.noteNow(name),
    })
    return { ...options, pause: new ActionPause(forgetful, options.env, undefined) }
  }
  await expectRule('false pause', { state })
})

/** Keeps only the last run of a trail. */
function forgetOlder(bytes: Uint8Array | undefined): Uint8Array | undefined {
  const trail = readTrail(() => bytes)
  return encodeRecord(RECORD.lastDecisions, trail.slice(0, 1)).value
}

test('it notices a resume that counts no lost decisions', async () => {
  const state = (options: StateOptions) => {
    options.pause!.losses.findMissing = () => undefined
    return options
  }
  await expectRule('report', { state })
})

test('it notices calls that are never in doubt', async () => {
  await expectRule('once', {
    socket: (recovery) => ({
      ...recovery,
      deliver: (items, run) =>
        recovery.deliver(items, () => {
          for (const write of items.flat()) write.isInDoubt = false
          return run()
        }),
    }),
  })
})

test('it notices answers without seals', async () => {
  await expectRule('usual', {
    socket: (recovery) => ({
      ...recovery,
      async deliver(items, run) {
        const results = await recovery.deliver(items, run)
        for (const write of items.flat()) write.seal = undefined
        return results
      },
    }),
  })
})

test('it notices seals that lack an effect', async () => {
  await expectRule('whole', {
    socket: (recovery) => ({
      ...recovery,
      deliver: (items, run) =>
        recovery.deliver(items, async () => {
          const results = await run()
          for (const write of items.flat()) {
            const entries = write.decided?.entries?.filter(({ path }) => path !== 'numbers/bill')
            write.decided &&= { ...write.decided, entries }
          }
          return results
        }),
    }),
  })
})
