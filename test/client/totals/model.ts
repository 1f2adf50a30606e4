import { writeFile } from 'node:fs/promises'
import { expect, vi } from 'vitest'
import type { Count, CountQuery } from '../../../src/client.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { Random } from '../../../src/sim/random.ts'
import { directory } from '../../server/directory.ts'
import { connected } from '../connected.ts'

// Plays random writes and changes of role. Each watched total must end equal to a count, however late it was opened.

const GLOB = 'firms/*/invoices/*'
const TOKENS = { office: 'office-0123456789abcdef', ada: 'ada-0123456789abcdef' }
const SETTLE_MS = 20_000
const SITES = ['north', 'south', 'west', 7, null, undefined, ['north', 'west'], []]
/** With these, the order of additions matters to a sum that rounds. */
const AMOUNTS = [1, 250, -3, 0.1, 0.7, 1e30, -1e30, 2 ** 53, '5', undefined]

const QUERIES: readonly CountQuery[] = [
  {},
  { sum: 'cents' },
  { groupBy: 'site', sum: ['cents', 'margin'] },
  { where: { paid: false }, groupBy: ['site', 'month'], sum: ['margin'] },
  { where: { month: { gte: 2 } }, groupBy: 'paid' },
]

/** The conditions of the roles that Ada has in turn. */
const ROLES = [undefined, { paid: false }, { month: 1 }]

function printTokens(where: object | undefined, mark = 'first'): string {
  const rights = [
    { verbs: ['read'], paths: [GLOB], where },
    { verbs: ['read'], paths: [mark] },
  ]
  const tokens = [
    { name: 'office', token: TOKENS.office, rights: [{ verbs: ['read', 'write'] }] },
    { name: 'ada', token: TOKENS.ada, rights },
  ]
  return JSON.stringify({ tokens })
}

const withoutSource = (count?: Count) => count && { ...count, source: undefined, hints: undefined }

/** @param start starts one node, or several servers of one store */
export async function playTotals(
  seed: number,
  start: (options: ServerOptions) => Promise<readonly Server[]>,
): Promise<void> {
  const random = new Random(seed)
  const tokenFile = `${await directory()}/tokens.json`
  await writeFile(tokenFile, printTokens(random.pick(ROLES)))
  const options = random.pick<ServerOptions>([
    {},
    { index: { [GLOB]: ['site', 'month', 'paid', 'cents', 'margin'] } },
    { index: { [GLOB]: ['paid'] } },
    { filters: { [GLOB]: { read: (_path, entry) => (entry.index === '7' ? undefined : entry) } } },
    { filters: { [GLOB]: { readList: (_glob, entries) => entries.slice(0, 5) } } },
  ])
  const servers = await start({ ...options, tokenFile })
  const pickUrl = () => random.pick(servers).url
  const readers = Object.values(TOKENS).flatMap((token) =>
    [{}, { offline: true }, { offline: true, keep: [GLOB] }].map((kind) => ({
      client: connected(pickUrl(), { token, ...kind }),
      judge: connected(pickUrl(), { token }),
    })),
  )
  const till = readers[2]!.client
  const watched: { show: () => Count | undefined; count: () => Promise<Count> }[] = []

  const pickFolder = () => `firms/${random.pick(['a', 'b'])}/invoices`
  const pickPath = () => `${pickFolder()}/${random.below(8)}`
  const makeInvoice = () => ({
    site: random.pick(SITES),
    month: random.within([1, 3]),
    paid: random.chance(0.4),
    cents: random.pick(AMOUNTS),
    margin: random.below(100),
  })
  const setOne = () => ({ op: 'set' as const, path: pickPath(), data: makeInvoice() })
  const steps: ((server: Server) => unknown)[] = [
    ({ state }) => state.batch([setOne()]),
    ({ state }) => state.batch([setOne(), setOne(), setOne()]),
    ({ state }) => state.batch([setOne(), { op: 'delete', path: pickPath() }]),
    ({ state }) => state.delete(random.chance(0.2) ? `${pickFolder()}/*` : pickPath()),
    ({ state }) => state.add(pickPath(), { margin: 5 }).catch(assertMissing),
    () => till.set(pickPath(), makeInvoice()),
    ({ state }) => {
      const query = random.pick(QUERIES)
      const watch = state.watchCount(GLOB, query)
      watched.push({ show: () => watch.value, count: () => state.count(GLOB, query) })
    },
    () => {
      const { client, judge } = random.pick(readers)
      const query = random.pick(QUERIES)
      const watch = client.watchCount(GLOB, query)
      watched.push({ show: () => watch.value, count: () => judge.count(GLOB, query) })
    },
  ]
  for (let round = 0; round < 3; round++) {
    const running = []
    for (let step = 0; step < 30; step++) {
      running.push(random.pick(steps)(random.pick(servers)))
      if (random.chance(0.5)) await running.at(-1)
    }
    await Promise.all(running)
    await till.sync.caughtUp()
    if (round === 1) await changeRole(tokenFile, random.pick(ROLES), readers)
    for (const [at, { show, count }] of watched.entries()) {
      const compare = async () =>
        expect(withoutSource(show()), `watch ${at}`).toEqual(withoutSource(await count()))
      await vi.waitFor(compare, { timeout: SETTLE_MS })
    }
  }
  for (const { client, judge } of readers) await Promise.all([client.close(), judge.close()])
  for (const server of servers) await server.close()
}

/** Resolves once all of Ada's connections have the new role, which a second permission marks. */
async function changeRole(
  tokenFile: string,
  where: object | undefined,
  readers: readonly Record<string, ReturnType<typeof connected>>[],
): Promise<void> {
  await writeFile(tokenFile, printTokens(where, 'changed'))
  for (const { sync } of readers.slice(3).flatMap((reader) => Object.values(reader)))
    await expect.poll(() => sync.state.rights?.read).toContain('changed')
}

function assertMissing(error: unknown): void {
  expect(error).toMatchObject({ code: 'SKERRY_NOT_FOUND' })
}
