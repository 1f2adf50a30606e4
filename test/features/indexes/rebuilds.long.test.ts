import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { put } from '../../store/suite/scene.ts'
import { indexed } from './indexed.ts'

/** Starts a state that gets its time slices from the test. */
async function sliced() {
  const made = await indexed({ unique: { 'a/*': ['n'] } })
  const waiting: (() => void)[] = []
  const nextSlice = () => new Promise<void>((resume) => waiting.push(resume))
  await made.values.count('a/*', { where: { n: 0 } })
  Object.assign(made.env, { nextSlice })
  const giveSlices = () => waiting.splice(0).forEach((resume) => resume())
  return { ...made, giveSlices }
}

const range = (count: number, from = 0) => Array.from({ length: count }, (_, at) => from + at)

test('an index matches its entries, however its background work interleaves with writes, deletes and rebuilds', async () => {
  const writes = fc.record({
    count: fc.constantFrom(1, 257, 600),
    from: fc.nat(300),
    modulus: fc.constantFrom(0, 500, 1000),
  })
  const steps = fc.array(fc.oneof(writes, writes, fc.constantFrom('slice', 'delete', 'rebuild')))
  const property = fc.property(steps, async (all) => {
    const { store, values, indexes, announce, giveSlices } = await sliced()
    const running: Promise<unknown>[] = []
    for (const step of all) {
      if (step === 'slice') giveSlices()
      else if (step === 'delete') running.push(values.delete('a/*'))
      else if (step === 'rebuild') await announce({ rewound: true })
      else {
        const data = (n: number) => (step.modulus === 0 ? null : `{"n":${n % step.modulus}}`)
        running.push(store.write(range(step.count, step.from).map((n) => put(`a/${n}`, data(n)))))
      }
      await new Promise(setImmediate)
    }
    const slicing = setInterval(giveSlices)
    await Promise.all(running)
    const counted = await values.count('a/*', { where: { n: { gte: 0 } }, groupBy: 'n' })
    const { entries } = await store.list('a/*')
    clearInterval(slicing)
    const distinct = new Set(entries.map(({ data }) => data)).size
    expect(counted).toMatchObject({ count: entries.length, source: 'index' })
    expect(indexes.status()[0]).toMatchObject({
      entries: entries.length,
      duplicateCount: entries.length - distinct,
    })
  })
  await fc.assert(property, { numRuns: 40 })
})
