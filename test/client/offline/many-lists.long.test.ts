import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import { Patterns } from '../../../src/core/patterns.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { untilOnline } from '../connected.ts'
import { lineTo, tablet } from './tablet.ts'

const token = 'ada-0123456789abcdef'
const GLOB = 'teams/*/tasks/*'

const teamsUpTo = (length: number) => Array.from({ length }, (_, n) => `t${n}`)

/** Counts the lookups of lists and of their coverage during a reconnect. */
async function workOfReconnect(count: number, named: number): Promise<number> {
  const [tokenFile, teams] = [`${scratchDir()}/tokens.json`, teamsUpTo(count)]
  const roles = { editor: [{ verbs: ['read'], paths: ['teams/{team}/**'] }] }
  const tokens = [{ name: 'ada', token, roles: teams.map((team) => `editor:${team}`) }]
  writeFileSync(tokenFile, JSON.stringify({ roles, tokens }))
  const node = await runningNode({ tokenFile })
  await Promise.all(teams.map((team, due) => node.state.set(`teams/${team}/tasks/1`, { due })))
  const line = await lineTo(node)
  const client = await tablet({ token, keep: [{ glob: GLOB, readable: true }] }).visit(line)
  await client.sync.keep(
    'notes',
    teams.slice(0, named).map((team) => `teams/${team}/notes/*`),
  )
  const board = client.watch(GLOB, { readable: true, orderBy: 'due', order: 'asc', limit: 1 })
  await client.sync.caughtUp()
  line.cut()
  await untilOnline(client, false)
  await node.state.set(`teams/${teams.at(-1)}/tasks/1`, { due: -1 })
  const spies = [
    vi.spyOn(Patterns.prototype, 'add'),
    vi.spyOn(Patterns.prototype, 'matching'),
    vi.spyOn(EntryTable.prototype, 'hasReadAll'),
  ]
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
  line.heal()
  await client.sync.caughtUp()
  const work = spies.reduce((sum, { mock }) => sum + mock.calls.length, 0)
  for (const spy of spies) spy.mockRestore()
  expect([board.live, board.value?.[0]?.data]).toEqual([true, { due: -1 }])
  expect(client.sync.state).toMatchObject({
    complete: true,
    loading: undefined,
    kept: { notes: { complete: true } },
  })
  await client.close()
  return work
}

test('the work of a reconnect grows linearly, up to 256 roles and 100 named lists', async () => {
  const [few, many] = [await workOfReconnect(16, 6), await workOfReconnect(256, 100)]
  // Linear growth gives 16, and quadratic 256. A slow machine adds reports of progress.
  expect(many / few).toBeLessThan(80)
})

test('a list that hangs does not keep the others from becoming live', async () => {
  const beforeRead = () => new Promise<void>(() => undefined)
  const node = await runningNode({ filters: { 'slow/*': { beforeRead } } })
  const globs = teamsUpTo(41).map((team) => `${team}/*`)
  const client = await tablet({ keep: ['slow/*', ...globs] }).start(node)
  const watches = globs.map((glob) => client.watch(glob))
  await expect.poll(() => watches.every(({ live }) => live)).toBe(true)
  await expect.poll(() => client.sync.state.loading).toEqual({ loaded: 0, total: 0 })
  expect(client.sync.state.complete).toBe(false)
})
