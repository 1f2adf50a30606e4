import { expect, test } from 'vitest'
import { withLock } from '../../../src/client/offline/tabs.ts'
import { Process } from '../../../src/sim/process.ts'
import { Random } from '../../../src/sim/random.ts'
import { Browser } from '../../../src/sim/tills/browser.ts'
import { Trace } from '../../../src/sim/trace.ts'
import { World } from '../../../src/sim/world.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'

/** The longest wait for a holder that gives no answer. */
const SILENCE_MS = 8_100

function openBrowser(seed = 1) {
  const world = new World(new Random(seed), new Trace())
  const browser = new Browser(world)
  /** Opens a tab whose task asks for the lock, and then takes that long. */
  const openTab = (taskMs: number) => {
    const process = new Process(world, 'tab')
    const platform = browser.platformOf(process, () => Promise.reject(new Error('offline')))
    const tab = { process, runs: 0, isDone: false, isLost: (): boolean => false }
    void withLock(platform, 'files', new AbortController().signal, async (isLost) => {
      tab.runs++
      tab.isLost = isLost
      await new Promise<void>((resolve) => platform.after(taskMs, resolve))
      tab.isDone = true
    })
    return tab
  }
  return { world, browser, openTab }
}

test('a holder that answers keeps its lock, however long its task takes', async () => {
  const { world, openTab } = openBrowser()
  const holder = openTab(100_000)
  const next = openTab(10)
  await world.run(99_000)
  expect([holder.isLost(), next.runs]).toEqual([false, 0])
  await world.run(2_000)
  expect(next.isDone).toBe(true)
})

test('a silent holder loses its lock to one waiting tab, and knows that when it wakes', async () => {
  const { world, browser, openTab } = openBrowser()
  const holder = openTab(100_000)
  await world.run(100)
  browser.suspend(holder.process)
  const second = openTab(100_000)
  await world.run(500)
  const third = openTab(10)
  await world.run(SILENCE_MS)
  browser.wake(holder.process)
  await world.run(20_000)
  expect([second.runs, second.isLost(), third.runs]).toEqual([1, false, 0])
  expect([holder.runs, holder.isLost()]).toEqual([1, true])
})

test('a tab that is frozen while it waits queues again when it wakes', async () => {
  const { world, browser, openTab } = openBrowser()
  openTab(5_000)
  const waiting = openTab(10)
  await world.run(100)
  browser.freeze(waiting.process)
  await world.run(100)
  browser.wake(waiting.process)
  await world.run(4_000)
  expect(waiting.runs).toBe(0)
  await world.run(1_000)
  expect([waiting.runs, waiting.isLost()]).toEqual([1, false])
})

test('each running tab gets the lock, whichever others are frozen, suspended or killed', async () => {
  const first = firstSeed()
  for (let seed = first; seed < first + runCount(20, { soak: 2000 }); seed++) {
    const { world, browser, openTab } = openBrowser(seed)
    const tabs = Array.from({ length: 5 }, () => openTab(world.random.within([0, 20_000])))
    const stopped = tabs.filter(() => world.random.chance(0.5))
    for (const { process } of stopped) {
      await world.run(world.random.within([0, 15_000]))
      browser[world.random.pick(['freeze', 'suspend', 'kill'] as const)](process)
    }
    await world.run(tabs.length * (20_000 + SILENCE_MS))
    const waiting = tabs.filter((tab) => !stopped.includes(tab) && !tab.isDone)
    expect(waiting, `seed ${seed}`).toEqual([])
    const alive = tabs.filter(({ process }) => process.alive)
    for (const { process } of alive) if (process.paused) browser.wake(process)
    await world.run(tabs.length * 20_000)
    for (const tab of alive) expect(tab, `seed ${seed}`).toMatchObject({ runs: 1, isDone: true })
  }
})
