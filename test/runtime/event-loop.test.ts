import { expect, onTestFinished, test, vi } from 'vitest'
import { awaitWrite, nextSlice } from '../../src/runtime/event-loop.ts'

/** Stops the monotonic clock, and returns a function that advances it. */
async function stoppedClock(): Promise<(byMs: number) => void> {
  // Let the last slice of an earlier test end.
  await new Promise(setImmediate)
  let nowMs = Math.ceil(performance.now())
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => clock.mockRestore())
  return (byMs) => void (nowMs += byMs)
}

/** Runs tasks whose steps take the given times. Returns the names of the steps, with a blank between turns. */
async function turnsOf(...tasks: { name: string; stepsMs: number[]; isUrgent?: boolean }[]) {
  const pass = await stoppedClock()
  const turns = ['']
  const endTurn = (): void => {
    turns.push('')
    immediate = setImmediate(endTurn)
  }
  let immediate = setImmediate(endTurn)
  const running = tasks.map(async ({ name, stepsMs, isUrgent }) => {
    for (const stepMs of stepsMs) {
      await nextSlice(isUrgent)
      pass(stepMs)
      turns.push(turns.pop()! + name)
    }
  })
  await Promise.all(running)
  clearImmediate(immediate)
  return turns.filter((steps) => steps !== '').join(' ')
}

test('tasks that use up their slices take turns, one in each turn of the event loop', async () => {
  const tasks = ['a', 'b', 'c'].map((name) => ({ name, stepsMs: [8, 8] }))
  expect(await turnsOf(...tasks)).toBe('a b c a b c')
})

test('short steps share a slice, and no task gets two in one turn', async () => {
  const tasks = ['a', 'b', 'c'].map((name) => ({ name, stepsMs: [4, 1, 1] }))
  expect(await turnsOf(...tasks)).toBe('ab cab cab c')
})

test('urgent tasks go first in their order, and leave each thirteenth turn to the others', async () => {
  const stepsMs = Array<number>(7).fill(8)
  const commits = ['c', 'd'].map((name) => ({ name, stepsMs, isUrgent: true }))
  expect(await turnsOf({ name: 'a', stepsMs: [8, 8] }, ...commits)).toBe(
    `${'c d '.repeat(6)}a c d a`,
  )
})

test('a timer that a long step has set fires before the next slice', async () => {
  const pass = await stoppedClock()
  const order: string[] = []
  await nextSlice()
  pass(51)
  setTimeout(() => order.push('answer'), 5)
  await nextSlice()
  expect(order).toEqual(['answer'])
})

/** Notes a write, and returns the function that answers it. */
function waitingWrite(isLate: boolean): () => void {
  let answer!: () => void
  awaitWrite(new Promise<void>((resolve) => (answer = resolve)), isLate)
  onTestFinished(answer)
  return answer
}

test.each([
  ['behind a long commit', true, 8, ['commit']],
  ['during a long turn', false, 31, ['commit']],
  ['for neither', false, 8, ['commit', 'task']],
])(
  'other tasks stand back only for a write that is late: it waits %s',
  async (_, isLate, turnMs, ran) => {
    const pass = await stoppedClock()
    const done: string[] = []
    await nextSlice()
    const answer = waitingWrite(isLate)
    pass(turnMs)
    const task = nextSlice().then(() => done.push('task'))
    await nextSlice(true).then(() => done.push('commit'))
    for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate)
    expect(done).toEqual(ran)
    answer()
    await task
  },
)

test('a write that stays late keeps no task waiting for ever', async () => {
  const pass = await stoppedClock()
  const ticking = setInterval(() => pass(20), 1)
  onTestFinished(() => clearInterval(ticking))
  waitingWrite(true)
  expect(await nextSlice().then(() => 'ran')).toBe('ran')
})
