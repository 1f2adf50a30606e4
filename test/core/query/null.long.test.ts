// Conditions with `null` select the same entries by a scan, an index, a live view and a device. The indexes of 0.9.0
// tell a missing field from `null`, so those that it has stored serve too.
import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Client } from '../../../src/client.ts'
import type { ListQuery } from '../../../src/core/query/options.ts'
import type { Server } from '../../../src/index.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected } from '../../client/connected.ts'
import { browserOn, KEPT } from '../../client/offline/catalogue.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'

const QUERIES = runCount(25, { long: 100, soak: 1000 })
const FIELDS = ['a', 'in.b']
const index = { [KEPT]: FIELDS }

/** Enough for a node and a device to store their indexes. */
const STORED_ENTRIES = 1100

type Data = { a?: unknown; in?: { b?: unknown } | { b?: unknown }[] }
type Conditions = Record<string, Record<string, unknown>>
type Query = ListQuery & { where: Conditions & { $or?: Conditions[] } }

const operand = fc.constantFrom(null, null, 1, 'x', false)
const value = fc.oneof(operand, fc.constantFrom<unknown>([null], {}))
const inner = fc.record({ b: operand }, { requiredKeys: [], noNullPrototype: true })
const anyData: fc.Arbitrary<Data> = fc.record(
  { a: value, in: fc.oneof(inner, fc.array(inner, { maxLength: 2 })) },
  { requiredKeys: [], noNullPrototype: true },
)
const operands = fc.subarray([null, 1, 'x'])
const operators = fc.oneof(
  fc.record({ eq: operand }),
  fc.record({ ne: operand }),
  fc.record({ in: operands }),
  fc.record({ notIn: operands }),
  fc.record({ in: operands, ne: operand }),
  fc.record({ eq: operand, exists: fc.boolean() }),
)
const conditions = fc.dictionary(fc.constantFrom(...FIELDS), operators, { minKeys: 1, maxKeys: 2 })
const anyQuery = fc.record(
  {
    where: fc.oneof(conditions, conditions, fc.record({ $or: fc.tuple(conditions, conditions) })),
    orderBy: fc.constantFrom('$path', 'a', 'a:desc,$path:asc'),
    limit: fc.constantFrom(3, 10),
  },
  { requiredKeys: ['where'] },
) as fc.Arbitrary<Query>

const sample = <T>(arbitrary: fc.Arbitrary<T>, numRuns: number) =>
  fc.sample(fc.noBias(arbitrary), { seed: firstSeed(), numRuns })

/** Applies the rules of the manual, without code of the product. */
function meets(data: Data, { $or, ...where }: Query['where']): boolean {
  if ($or && !$or.some((branch) => meets(data, branch))) return false
  return Object.entries(where).every(([field, tests]) => {
    const all = field === 'a' ? [data.a] : [data.in ?? []].flat().map(({ b }) => b)
    const present = all.filter((each) => each !== undefined)
    return Object.entries(tests).every(([operator, given]) => {
      if (operator === 'exists') return present.length > 0 === given
      const values = present.length > 0 ? present : [null]
      const isEqual = values.some((each) => [given].flat().includes(each))
      return isEqual === (operator === 'eq' || operator === 'in')
    })
  })
}

const pathsOf = (entries: readonly { path: string }[] = []) => entries.map(({ path }) => path)

/** Lists the matches of a query in its order, which comes from a list without conditions. */
async function expected({ state }: Server, { where, limit, ...order }: Query): Promise<string[]> {
  const all = await state.list<Data>(KEPT, order as object)
  return pathsOf(all.filter(({ data }) => meets(data, where))).slice(0, limit)
}

test('indexes, live views and devices agree with a scan while entries change', async () => {
  const [scanning, indexed] = [await runningNode(), await runningNode({ index })]
  const queries = (await sample(anyQuery, QUERIES)).map((query) => ({ orderBy: '$path', ...query }))
  const client = connected(indexed.url)
  const whole = await tablet({ keep: [KEPT] }).visit(indexed)
  const keep = queries.slice(0, 5).map(({ where }) => ({ glob: KEPT, where }))
  const partial = tablet({ keep })
  const keeping = await partial.visit(indexed)
  const watches = queries.map((query) =>
    [scanning.state, indexed.state, client, whole].map((api) => (api as Client).watch(KEPT, query)),
  )
  const writes = await sample(fc.tuple(fc.nat(99), fc.option(anyData, { freq: 8 })), 300)
  while (writes.length > 0) {
    const round = writes.splice(0, 100)
    for (const { state } of [scanning, indexed])
      await Promise.all(
        round.map(([id, data]) =>
          data ? state.set(`articles/${id}`, data) : state.delete(`articles/${id}`),
        ),
      )
    for (const device of [whole, keeping]) await device.sync.caughtUp()
    for (const [at, query] of queries.entries()) {
      const paths = await expected(scanning, query)
      const label = JSON.stringify(query)
      const lists = [scanning.state, indexed.state, whole].map((api) => api.list(KEPT, query))
      const found = await Promise.all(lists)
      expect(found.map(({ source }) => source)).toEqual(['scan', 'index', 'device'])
      for (const each of found) expect(pathsOf(each), `${each.source} ${label}`).toEqual(paths)
      for (const watch of watches[at]!)
        await expect.poll(() => pathsOf(watch.value), { message: label }).toEqual(paths)
      const { where } = query
      const { length } = await expected(scanning, { where })
      for (const api of [indexed.state, whole])
        expect((await api.count(KEPT, { where })).count, label).toBe(length)
    }
  }
  const offline = await partial.start()
  for (const query of queries.slice(0, keep.length))
    expect(pathsOf(await offline.list(KEPT, query))).toEqual(await expected(scanning, query))
})

test('the indexes that a node and a device of 0.9.0 have stored agree with a scan', async () => {
  const options = { data: scratchDir(), memory: false, port: 0, index }
  const older = await (await releasedBuild('c1dcbf44')).createServer(options)
  onTestFinished(() => older.close())
  await older.listen()
  // Most entries have other values, so that a lookup finds few enough for a loading device.
  const all = (await sample(anyData, STORED_ENTRIES)).map((data, id) =>
    id % 8 === 0 ? data : { a: id, in: { b: id } },
  )
  const text = ''.padEnd(200)
  await Promise.all(all.map((data, id) => older.state.set(`articles/${id}`, { ...data, text })))
  const queries = await sample(anyQuery, QUERIES)
  const answers = await Promise.all(queries.map((query) => expected(older, query)))
  const browser = browserOn()
  const tab = browser.open(older.url, await releasedClient('c1dcbf44'))
  await tab.sync.caughtUp()
  for (const orderBy of FIELDS) await tab.list(KEPT, { orderBy, limit: 1 })
  await expect.poll(browser.indexed).toEqual(FIELDS)
  await tab.close()
  await older.close()

  // The rebuild of the node's index never ends, so only the stored one can answer.
  const rebuild = vi.spyOn(LocalStore.prototype, 'visit').mockReturnValueOnce(new Promise(() => {}))
  onTestFinished(() => rebuild.mockRestore())
  const node = await runningNode(options)
  await expect.poll(() => node.status().indexes[0]!.state).toBe('checking')
  const blockCount = (await browser.rows()).filter((row) => 'lines' in row).length
  const onDevice = []
  let byIndex = 0
  for (const [at, query] of queries.entries()) {
    const found = await node.state.list(KEPT, query)
    expect([found.source, pathsOf(found)], JSON.stringify(query)).toEqual(['index', answers[at]])
    const { tab, blocks } = browser.observed()
    onDevice.push(await tab.list(KEPT, query))
    if (blocks.count < blockCount) byIndex++
    await tab.close()
  }
  expect(onDevice.map(pathsOf)).toEqual(answers)
  expect(byIndex).toBeGreaterThan(0)
})
