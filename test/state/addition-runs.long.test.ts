import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { NS_PER_MS } from '../../src/core/env.ts'
import { AdditionRun } from '../../src/core/merge/merge.ts'
import type { ServerOptions } from '../../src/index.ts'
import { Holder, type Permission } from '../../src/server/tokens/permissions.ts'
import { PlainAdditions } from '../../src/state/writes/plain-additions.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { runningNode } from '../server/running.ts'
import { runCount } from '../support/tiers.ts'
import { ManualEnv } from './manual-env.ts'
import { type Call, describeResult, readMessage, Till } from './tills.ts'

const STOCK = 'shops/*/stock/*'
const ARTICLES = ['tea', 'rum', 'gin']
const STORED = '{"left":3, "sold":0,"cost":9,"sizes":{"m": 2.50},"name":"a","gone":1,"none":null}'

interface Stock {
  readonly left: number
}

interface Rules {
  readonly options?: ServerOptions
  readonly write?: (data: Stock) => unknown
  readonly isFollowed?: boolean
  readonly permission?: Partial<Permission>
  /** False if no addition can be part of a run. */
  readonly hasRuns?: false
}

const RULES: Record<string, Rules> = {
  'no rule': {},
  onChange: { isFollowed: true },
  'a filter that refuses': { write: ({ left }) => (left < 0 ? false : undefined) },
  'a filter that changes': { write: (data) => ({ ...data, isLow: data.left < 0 }) },
  'a schema': {
    options: { filters: { [STOCK]: { schema: { properties: { left: { minimum: 0 } } } } } },
  },
  'a condition': { permission: { where: { left: { gte: 0 } } } },
  'listed fields': { permission: { where: { name: 'a' }, fields: ['left'] } },
  hide: { permission: { hide: ['cost'] } },
  drop: { options: { migrations: { [STOCK]: [{ drop: 'gone' }] } }, hasRuns: false },
  'a full folder': { options: { quota: { stored: { 'shops/*': { bytes: 10 } } } } },
  'a unique field': { options: { unique: { [STOCK]: ['sold:folder'] } } },
  'small entries': { options: { bodyLimitBytes: STORED.length + 8 } },
}

const amounts = fc.oneof(
  { weight: 8, arbitrary: fc.constantFrom('{"left":-1}', '{"left":2}', '{"left":-1,"sold":1}') },
  { weight: 2, arbitrary: fc.constantFrom('{"sizes":{"m":-0.25}}', '{"cost":1e9}', '{"left":0}') },
  fc.constantFrom('{"new":1}', '{"none":1}', '{"name":1}', '{"$inc":1}', '{"left":"1"}', '{}'),
)
const article = fc.constantFrom(...ARTICLES)
const call = fc.oneof(
  { weight: 20, arbitrary: fc.tuple(fc.constant('add'), article, amounts) },
  fc.tuple(fc.constant('patch'), article, fc.constantFrom('{"left":5}', '{"name":"b"}')),
  fc.oneof(
    fc.tuple(fc.constant('set'), article, fc.constant(STORED)),
    fc.tuple(fc.constant('delete'), fc.constantFrom('gin', '*')),
  ),
) as fc.Arbitrary<Call>

const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      till: fc.nat(1),
      items: fc.array(fc.array(call, { minLength: 1, maxLength: 3 }), { maxLength: 25 }),
      lagMs: fc.constantFrom(0, 0, 1500, 5000),
      // The node raises such a write above those that it had to follow.
      isImmediate: fc.boolean(),
      isRepeated: fc.boolean(),
    }),
  },
  fc.record({ direct: fc.array(call, { maxLength: 12 }) }),
)
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

const deliverEach = (...texts: string[]): Step => ({
  till: 0,
  items: texts.map((text) => [['add', 'tea', text]]),
  lagMs: 0,
  isImmediate: false,
  isRepeated: false,
})

/** Additions that break each rule amid a run. The first step has the node measure its folders. */
const BREAKING = [
  deliverEach('{"left":0}'),
  deliverEach(
    '{"left":0}',
    '{"sold":1}',
    '{"sold":1}',
    '{"cost":1e20}',
    '{"$inc":1}',
    '{"$inc":1}',
  ),
  deliverEach(...Array<string>(5).fill('{"left":-1}')),
]

/** Starts a node, and returns a function that plays steps in a new shop there. */
async function startShops({ options = {}, write, isFollowed, permission }: Rules) {
  const env = new ManualEnv()
  let log: unknown[] = []
  const filter = {
    ...options.filters?.[STOCK],
    afterWrite: (path: string) => void log.push(`after ${path}`),
    ...(isFollowed && { onChange: (change: unknown) => void log.push(change) }),
    ...(write && {
      write(path: string, data: unknown, { before }: { before: unknown }) {
        // A run asks again if a filter has changed an addition.
        if (!isDeepStrictEqual(log.at(-1), [path, data, before])) log.push([path, data, before])
        return write(data as Stock)
      },
    }),
  }
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read'] }] })
  const all = {
    ...options,
    tokenFile,
    history: { '**': 50 },
    filters: { [STOCK]: filter },
  } as ServerOptions
  const { state, store } = await runningNode(all, env)
  const verbs = ['read', 'write', 'delete'] as const
  const by = new Holder('ada', [{ verbs, ...permission }], { subject: 'ada' })
  const tills = [new Till('a'), new Till('b')]
  let shops = 0

  async function play(step: Step, folder: string): Promise<unknown> {
    if ('direct' in step) {
      const perform = ([kind, name, data]: Call) => {
        const request = { path: folder + name, by, ...(data && { data }) }
        const op = kind === 'add' ? { op: 'patch', form: kind } : { op: kind }
        return state.text
          .perform({ ...request, ...op } as never)
          .then(({ result }) => result, String)
      }
      return Promise.all(step.direct.filter(([, name]) => name !== '*').map(perform))
    }
    const till = tills[step.till]!
    const time = env.now() - BigInt(step.lagMs) * NS_PER_MS
    const texts = step.items.map((calls) =>
      till.print(
        calls.map(([kind, name, data]) => [kind, folder + name, data]),
        time,
        step.isImmediate,
      ),
    )
    const results = await state.text.deliver(till.client, readMessage(texts, by))
    if (step.isRepeated)
      results.push(...(await state.text.deliver(till.client, readMessage(texts, by))))
    return results.map(describeResult)
  }

  return async (steps: readonly Step[]) => {
    const folder = `shops/${shops++}/stock/`
    log = []
    for (const [at, name] of ARTICLES.entries())
      await state.text.set(folder + name, STORED.replace('"sold":0', `"sold":${2 * at}`))
    env.advance(2000)
    const outcomes: unknown[] = []
    for (const step of steps) {
      outcomes.push(await play(step, folder))
      env.advance(1000)
    }
    const histories = ARTICLES.map((name) => store.history(folder + name, { limit: 100 }))
    return { outcomes, log, histories: await Promise.all(histories) }
  }
}

test.each(Object.entries(RULES))(
  'additions in runs and singly give equal outcomes, entries, history and hook calls under %s',
  async (_, rules) => {
    const inRuns = await startShops(rules)
    const singly = await startShops(rules)
    using added = vi.spyOn(AdditionRun.prototype, 'add')
    const property = fc.asyncProperty(fc.array(step, { maxLength: 6 }), async (steps) => {
      const actual = await inRuns(steps)
      const open = vi.spyOn(AdditionRun, 'open').mockReturnValue(undefined)
      const find = vi.spyOn(PlainAdditions.prototype, 'find').mockReturnValue(undefined)
      const expected = await singly(steps).finally(() => {
        open.mockRestore()
        find.mockRestore()
      })
      expect(actual).toEqual(expected)
    })
    await fc.assert(property, { examples: [[BREAKING]], numRuns: runCount(6, { soak: 300 }) })
    expect(added.mock.calls.length > 0).toBe(rules.hasRuns ?? true)
  },
)

test('a late stocktake is exact after runs that have folded', async () => {
  const env = new ManualEnv()
  const { state, store } = await runningNode({}, env)
  await state.set('tea', { left: 0 })
  env.advance(60_000)
  const [seller, counter] = [new Till('a'), new Till('b')]
  const deliver = (till: Till, texts: string[]) =>
    state.text.deliver(till.client, readMessage(texts))
  const timeOf = (sale: number) => env.now() - 50_000n * NS_PER_MS + BigInt(sale) * NS_PER_MS
  const sales = Array.from({ length: 8000 }, (_, sale) =>
    seller.print([['add', 'tea', '{"left":-1}']], timeOf(sale)),
  )
  const { seq } = store
  for (let at = 0; at < sales.length; at += 1000) await deliver(seller, sales.slice(at, at + 1000))
  expect(store.seq - seq).toBe(32)
  await deliver(counter, [counter.print([['patch', 'tea', '{"left":9000}']], timeOf(700) + 9n)])
  expect((await state.get('tea'))!.data).toEqual({ left: 9000 - 7299 })
})
