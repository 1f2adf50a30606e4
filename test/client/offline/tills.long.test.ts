import { expect, test } from 'vitest'
import { override } from '../../../src/sim/override.ts'
import { simulate } from '../../../src/sim/scenario.ts'
import { encryptedTillsScenario, tillsScenario } from '../../../src/sim/tills/season.ts'
import { reloadsScenario } from '../../../src/sim/tills/reloads.ts'
import { LocalStore } from '../../../src/store/local.ts'
import type { Delivery } from '../../../src/store/store.ts'
import { expectFoundOut, failures, STORY_RUNS } from '../../sim/seeds.ts'

test('each sale that a page showed as kept is at the office once, and whole', async () => {
  expect(await failures(tillsScenario(), 4 * STORY_RUNS)).toEqual([])
})

test('the same holds if the tills turn on encryption, with kills during the conversion', async () => {
  expect(await failures(encryptedTillsScenario(), STORY_RUNS)).toEqual([])
})

test('a till that is queried and killed while it loads gives whole answers, and loses no sale', async () => {
  expect(await failures(reloadsScenario(), 3)).toEqual([])
})

test('a seed replays whole clients, with each of their messages', async () => {
  expect(await simulate(tillsScenario(), 1)).toEqual(await simulate(tillsScenario(), 1))
})

test('the checker detects a node that remembers only the last timestamp of each client', () =>
  expectFoundOut(
    tillsScenario({
      open: async (...given) =>
        override(await LocalStore.open(...given), {
          deliver: (store, origin: string, deliveries: readonly Delivery[]) =>
            store.deliver(
              origin,
              deliveries.map((each) => ({ ...each, place: undefined })),
            ),
        }),
    }),
    'sales',
  ))
