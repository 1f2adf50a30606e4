import { expect, test } from 'vitest'
import { override } from '../../../src/sim/override.ts'
import { simulate } from '../../../src/sim/scenario.ts'
import {
  encryptedTillsScenario,
  quotasScenario,
  tillsScenario,
} from '../../../src/sim/tills/season.ts'
import { backlogsScenario } from '../../../src/sim/tills/backlogs.ts'
import { conflictsScenario } from '../../../src/sim/tills/conflicts.ts'
import { copiesScenario } from '../../../src/sim/tills/copies.ts'
import { reloadsScenario } from '../../../src/sim/tills/reloads.ts'
import { LocalStore } from '../../../src/store/local.ts'
import type { Delivery } from '../../../src/store/store.ts'
import { expectFoundOut, failures, STORY_RUNS } from '../../sim/seeds.ts'
import { runCount } from '../../support/tiers.ts'

test('each sale that a page showed as kept is at the office once, and whole', async () => {
  expect(await failures(tillsScenario(), 4 * STORY_RUNS)).toEqual([])
})

test('the same holds if the tills turn on encryption, with kills during the conversion', async () => {
  expect(await failures(encryptedTillsScenario(), STORY_RUNS)).toEqual([])
})

test('the same holds if quotas delay their deliveries', async () => {
  let delays = 0
  const scenario = quotasScenario((count) => (delays += count))
  expect(await failures(scenario, STORY_RUNS)).toEqual([])
  expect(delays).toBeGreaterThan(0)
})

test('a till that is queried and killed while it loads gives whole answers, and loses no sale', async () => {
  expect(await failures(reloadsScenario(), 3)).toEqual([])
})

test('a backlog of thousands of writes arrives once, through cuts and kills', async () => {
  let largest = 0
  const scenario = backlogsScenario({}, (writes) => (largest = Math.max(largest, writes)))
  expect(await failures(scenario, runCount(1, { soak: 40 }))).toEqual([])
  expect(largest).toBeGreaterThan(1000)
})

test('each edit that a till replaces unseen is reported, and nothing else', async () => {
  expect(await failures(conflictsScenario(), STORY_RUNS)).toEqual([])
})

test.each<[string, (delivery: Delivery) => Delivery['findConflict']]>([
  ['reports no conflict', () => undefined],
  [
    "takes a till's own writes for another's",
    ({ findConflict }) =>
      (write) =>
        findConflict?.({ ...write, clients: [] }),
  ],
])('the checker detects a node that %s', (_, broken) =>
  expectFoundOut(
    conflictsScenario({
      open: async (...given) =>
        override(await LocalStore.open(...given), {
          deliver: (store, origin: string, deliveries: readonly Delivery[]) =>
            store.deliver(
              origin,
              deliveries.map((each) => ({ ...each, findConflict: broken(each) })),
            ),
        }),
    }),
    'conflicts',
  ),
)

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

test('the checker detects a node that takes the copies of a storage for one', () =>
  expectFoundOut(
    copiesScenario({
      open: async (...given) =>
        override(await LocalStore.open(...given), {
          deliver: (store, origin: string, deliveries: readonly Delivery[]) =>
            store.deliver(
              origin,
              deliveries.map((each) => ({
                ...each,
                place: each.place && { ...each.place, start: undefined },
              })),
            ),
        }),
    }),
    'sales',
  ))
