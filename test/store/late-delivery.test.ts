import { expect, test } from 'vitest'
import { timestampOf } from '../../src/core/entry.ts'
import { NS_PER_MS } from '../../src/core/env.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const MINUTE_MS = 60_000
const MINUTE = BigInt(MINUTE_MS) * NS_PER_MS

// All numbers are minutes, and dates count from the correction.
test.each([
  {
    what: 'is corrected if the slow clock has dated it',
    dated: -65,
    step: 60,
    arrives: 10,
    stored: -5,
  },
  { what: 'is not moved into the future', dated: 5, step: 60, arrives: 10, stored: 5 },
  {
    what: 'keeps its date if it reports another step',
    dated: -65,
    step: 30,
    arrives: 10,
    stored: -65,
  },
  { what: 'keeps a date from before the error', dated: -600, step: 60, arrives: 10, stored: -600 },
  { what: 'keeps a date from days later', dated: 3000, step: 60, arrives: 4000, stored: 3000 },
])(
  "after a node was an hour slow, a device's write $what",
  async ({ dated, step, arrives, stored }) => {
    const env = new VirtualEnv()
    const store = await LocalStore.open(new MemoryEngine(), env)
    await store.write([{ path: 'before', decide: () => '1' }])
    env.advance(120 * MINUTE_MS)
    env.stepClock(-60 * MINUTE_MS)
    await store.write([{ path: 'during', decide: () => '1' }])
    env.advance(10 * MINUTE_MS)
    env.stepClock(60 * MINUTE_MS)
    await store.restamp()
    const corrected = env.now()

    env.advance(arrives * MINUTE_MS)
    const stamp = corrected + BigInt(dated) * MINUTE
    await store.deliver('client-till', [
      { path: 'price', stamp, step: BigInt(step) * MINUTE, decide: () => '2' },
    ])
    const offset = timestampOf(store.readNow('price')!) - corrected
    expect(Number(offset) / Number(MINUTE)).toBeCloseTo(stored)
  },
)
