import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import type { createServer, Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { ALL_IS_WELL, Office } from '../../cli/office.ts'
import { Line } from '../files/line.ts'
import { releasedBuild } from '../../released/builds.ts'

const [TEA, RICE] = ['prices/tea', 'prices/rice']

const WRITES = {
  set: ({ state }: Server, cents: number, path = TEA) => state.set(path, { cents }),
  patch: ({ state }: Server, cents: number, path = TEA) => state.patch(path, { cents }),
  add: ({ state }: Server, cents: number, path = TEA) => state.add(path, { cents: cents - 300 }),
}
const PAIRS = (['set', 'patch', 'add'] as const).flatMap((edit) =>
  (['set', 'patch'] as const).map((mistake) => [edit, mistake] as const),
)

function shows({ state }: Server, cents: number, path = TEA) {
  return expect.poll(async () => (await state.get(path))?.data).toEqual({ cents })
}

async function fleet({
  hasRegion = false,
  metered = false,
  createRegion = undefined as typeof createServer | undefined,
} = {}) {
  const office = await Office.open({ history: { 'prices/*': 10 } })
  const keys = ['prices/*', 'sales/*']
  const line = await Line.to(
    hasRegion ? await office.shop('region', { keys }, createRegion) : office.server,
    onTestFinished,
  )
  const options = { keys, metered, leader: line.url, data: scratchDir() }
  let shop = await office.shop('shop', options)
  for (const path of [TEA, RICE]) await WRITES.set(office.server, 300, path)
  await shows(shop, 300, RICE)
  await office.saysSoon(ALL_IS_WELL)
  let since = ''
  return {
    office,
    line,
    shop,
    /** Fills the shop's send window, so that its next writes stay in the feed. */
    async backlog() {
      const release = line.hold('up')
      for (let sale = 0; sale < 100; sale++)
        await shop.state.set(`sales/${sale}`, randomBytes(22_000).toString('base64'))
      return release
    },
    async mistake(how: 'set' | 'patch') {
      const ms = Date.now() + 2
      await expect.poll(() => Date.now() > ms + 1, { interval: 1 }).toBe(true)
      since = new Date(ms).toISOString()
      for (const path of [RICE, TEA]) await WRITES[how](office.server, 3, path)
      await shows(shop, 3)
    },
    async restart(by?: typeof createServer) {
      await shop.close()
      shop = await office.shop('shop', options, by)
      await office.saysSoon(ALL_IS_WELL)
    },
    async warnings() {
      return (await office.ask('revert', 'prices/*', '--since', since, '--dry-run')).stderr
    },
    async revert() {
      const { code, stdout } = await office.ask('revert', 'prices/*', '--since', since, '--json')
      const { paths } = JSON.parse(stdout) as { paths: { path: string; offlinePeers?: string[] }[] }
      return [
        code,
        ...paths.flatMap(({ path, offlinePeers = [] }) =>
          offlinePeers.map((peer) => `${path} ${peer}`),
        ),
      ]
    },
  }
}

test.each(PAIRS)(
  'a revert fails for an unsent %s that a mistaken %s has replaced',
  async (edit, mistake) => {
    const scene = await fleet()
    const release = await scene.backlog()
    await WRITES[edit](scene.shop, 350)
    await scene.mistake(mistake)
    release()
    await scene.office.saysSoon(ALL_IS_WELL)
    // A patched set still arrives, and the revert fails since it lacks that set's value.
    const named = edit === 'set' && mistake === 'patch' ? [] : [`${TEA} shop`]
    for (const run of ['first', 'second']) expect(await scene.revert(), run).toEqual([1, ...named])
  },
)

test.each(PAIRS)(
  'a revert restores a %s that has crossed a mistaken %s, or fails',
  async (edit, mistake) => {
    const scene = await fleet()
    const release = scene.line.hold('up')
    await WRITES[edit](scene.shop, 350)
    await scene.mistake(mistake)
    release()
    await scene.office.saysSoon(ALL_IS_WELL)
    const [code] = await scene.revert()
    if (edit === mistake) expect(code).toBe(0)
    if (code === 0) await shows(scene.shop, 350)
  },
)

test.each(['shop', 'region'])(
  'a revert learns of an edit that was replaced at the %s, after a restart',
  async (place) => {
    const scene = await fleet({ hasRegion: true })
    const release = place === 'shop' ? await scene.backlog() : scene.line.hold('up')
    await WRITES.patch(scene.shop, 350)
    await scene.mistake('patch')
    release()
    await scene.office.saysSoon(ALL_IS_WELL)
    await scene.restart()
    expect(await scene.revert()).toEqual([1, `${TEA} region`])
  },
)

test('a revert warns during a backlog, and fails afterwards for an edit that arrived too late', async () => {
  const scene = await fleet()
  const release = scene.line.hold('up')
  await WRITES.set(scene.shop, 350)
  await scene.mistake('set')
  expect(await Promise.all([scene.warnings(), scene.revert()])).toEqual([
    expect.stringContaining('only at or behind shop'),
    [0],
  ])
  release()
  await scene.office.saysSoon(ALL_IS_WELL)
  expect(await scene.revert()).toEqual([1, `${TEA} shop`])
})

test('a revert warns of a silent metered link behind a region', async () => {
  const scene = await fleet({ hasRegion: true, metered: true })
  await scene.mistake('set')
  const release = scene.line.hold('up')
  expect(await scene.warnings()).toContain('only at or behind region')
  release()
})

test('a restarted shop proves that nothing is missing, also behind a region of 0.9.0', async () => {
  const { createServer } = await releasedBuild('c1dcbf44')
  const scene = await fleet({ hasRegion: true, createRegion: createServer })
  await scene.mistake('patch')
  await scene.restart()
  for (const run of ['first', 'second']) expect(await scene.revert(), run).toEqual([0])
  await scene.restart(createServer)
  await scene.mistake('patch')
  await scene.restart()
  expect(await scene.revert()).toEqual([0])
})
