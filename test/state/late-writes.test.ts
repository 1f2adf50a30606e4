import { expect, test } from 'vitest'
import { z } from 'zod'
import type { ServerOptions } from '../../src/index.ts'
import type { ClientWrite } from '../../src/state/writes/client-write.ts'
import { containing, logbook } from '../server/logbook.ts'
import { runningNode } from '../server/running.ts'
import { SkippingClock } from './feed/scene.ts'

const CLIENT = '0123456789abcdef0123456789abcdef'

const filters: ServerOptions['filters'] = {
  'lines/*': {
    write(_path, data) {
      const line = data as { days: number; rate: number }
      return { ...line, total: line.days * line.rate }
    },
  },
  'bookings/*': {
    schema: z.object({ from: z.int(), to: z.int() }).refine(({ from, to }) => from <= to),
  },
}

async function open() {
  const { logger, lines } = logbook()
  const clock = new SkippingClock()
  const { state } = await runningNode({ filters, logger }, clock.env)
  const results: unknown[] = []
  /** Stores `first`, patches it by `newer`, and then delivers a write from between the two. */
  async function merge(
    path: string,
    steps: Record<'first' | 'late' | 'newer', object>,
    kind: ClientWrite['kind'] = 'patch',
  ) {
    const { created } = await state.set(path, steps.first)
    clock.skip(1000)
    await state.patch(path, steps.newer)
    const [result] = await state.text.deliver(CLIENT, [
      { kind, path, data: JSON.stringify(steps.late), stamp: created + 1n },
    ])
    results.push(result)
    return (await state.get(path))!.data
  }
  const warnings = () => lines.flatMap(([level, message]) => (level === 'warn' ? message : []))
  return { merge, warnings, clock, results }
}

test('a late patch that leaves a computed field stale is stored, and logged once a minute for each filter', async () => {
  const { merge, warnings, clock } = await open()
  const steps = { first: { days: 1, rate: 10 }, late: { days: 3 }, newer: { rate: 20 } }
  expect(await merge('lines/1', steps)).toEqual({ days: 3, rate: 20, total: 20 })
  await merge('lines/2', steps)
  clock.skip(60_000)
  await merge('lines/3', steps)
  expect(warnings()).toEqual([
    containing("'lines/1' now differs from what its write filter"),
    containing("'lines/3'"),
  ])
})

test.each(['patch', 'set'] as const)(
  'a late %s whose merge breaks the schema is refused',
  async (kind) => {
    const { merge, results } = await open()
    const steps = { first: { from: 1, to: 9 }, late: { from: 7, to: 12 }, newer: { to: 3 } }
    expect(await merge('bookings/1', steps, kind)).toEqual({ from: 1, to: 3 })
    expect(results).toMatchObject([{ code: 'SKERRY_SCHEMA_VIOLATED', issues: [{ path: [] }] }])
  },
)

test('a merge that fits the schema, or that the write filter has seen, is not logged', async () => {
  const { merge, warnings } = await open()
  const booking = { first: { from: 1, to: 9 }, late: { from: 2, to: 12 }, newer: { to: 3 } }
  expect(await merge('bookings/1', booking)).toEqual({ from: 2, to: 3 })
  const line = { first: { days: 1, rate: 10 }, late: { days: 3 }, newer: { note: 'soon' } }
  expect(await merge('lines/1', line)).toMatchObject({ total: 30 })
  const overruled = { ...line, newer: { days: 2 } }
  expect(await merge('lines/2', overruled)).toMatchObject({ total: 20 })
  expect(warnings()).toEqual([])
})
