import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { RevertPage } from '../../../src/core/revert-report.ts'
import { scratchDir } from '../../cli/command.ts'
import { ALL_IS_WELL, Office, pricesAt } from '../../cli/office.ts'

/** Begins a period after all writes so far, and returns a function that reverts it. */
async function beginMistake(office: Office) {
  const nowMs = () => Number(office.server.store.time() / 1_000_000n)
  const sinceMs = nowMs() + 1
  await expect.poll(nowMs, { interval: 1 }).toBeGreaterThan(sinceMs)
  return async () => {
    const since = new Date(sinceMs).toISOString()
    const { code, stdout } = await office.ask('revert', 'prices/*', '--since', since, '--json')
    const { paths } = JSON.parse(stdout) as RevertPage
    return [code, Object.fromEntries(paths.map(({ path, caveats }) => [path, caveats]))]
  }
}

test.each(['recover', 'import', 'sync'])(
  'revert and undo know that a restored history lacks versions, if writes come back by %s',
  async (way) => {
    const office = await Office.open({ history: { 'prices/*': 20 } })
    await office.shop('shop', way === 'sync' ? { keys: ['prices/*'] } : {})
    const paths = ['prices/set', 'prices/patched', 'prices/deleted', 'prices/later']
    for (const path of paths) await office.state.set(path, { cents: 1 })
    const backup = await office.backup()
    for (const path of paths) await office.state.patch(path, { cents: 2 })
    const revert = await beginMistake(office)
    await office.state.set('prices/set', { cents: 99 })
    await office.state.patch('prices/patched', { cents: 99 })
    // An export has no deletes.
    if (way !== 'import') await office.state.delete('prices/deleted')
    await office.saysSoon(ALL_IS_WELL)
    const [today, file] = [await pricesAt(office.server), join(scratchDir(), 'today.ndjson')]
    await office.ask('export', file)

    const data = await office.restore(backup)
    if (way === 'recover') expect(await revert()).toEqual([1, {}])
    if (way === 'import') await office.ask('import', file)
    if (way === 'recover')
      await expect.poll(() => office.ask('recover', '--from', 'shop')).toMatchObject({ code: 0 })
    await expect.poll(() => pricesAt(office.server)).toEqual(today)
    await office.start(data)
    await office.state.patch('prices/later', { cents: 99 })

    const [current] = (await office.state.history('prices/set')).versions
    await expect(office.state.undo('prices/set', current!.version)).rejects.toThrow('in a restore')
    expect(await revert()).toEqual([
      1,
      {
        'prices/set': ['history-gap'],
        'prices/patched': ['history-gap'],
        ...(way !== 'import' && { 'prices/deleted': ['history-gap'] }),
        'prices/later': [],
      },
    ])
    expect(await pricesAt(office.server)).toMatchObject({ 'prices/later': { cents: 2 } })
  },
)

test.each(['edit', 'sales'])(
  'revert detects missing history despite writes between the restore and the recovery: %s',
  async (work) => {
    const office = await Office.open({ history: { 'prices/*': 20 } })
    await office.shop('shop')
    await office.state.set('prices/lamp', { cents: 1, left: 9 })
    const backup = await office.backup()
    await office.state.patch('prices/lamp', { cents: 2 })
    const revert = await beginMistake(office)
    await office.state.patch('prices/lamp', { cents: 99 })
    await office.saysSoon(ALL_IS_WELL)

    await office.restore(backup)
    if (work === 'edit') await office.state.patch('prices/lamp', { name: 'Lamp' })
    else for (const left of [-1, -2]) await office.state.add('prices/lamp', { left })
    await expect.poll(() => office.ask('recover', '--from', 'shop')).toMatchObject({ code: 0 })
    expect(await pricesAt(office.server)).toMatchObject({ 'prices/lamp': { cents: 99 } })
    expect(await revert()).toEqual([1, { 'prices/lamp': ['history-gap'] }])
  },
)

test('revert fails at a restored node while a follower may have the rest of the mistake', async () => {
  const [office, data] = [await Office.open({ history: { 'prices/*': 20 } }), scratchDir()]
  let shop = await office.shop('shop', { data })
  const revert = () => office.ask('revert', 'prices/*', '--since', '1h')
  const warned = { code: 1, stderr: expect.stringContaining('may remain at shop') as string }
  await office.state.set('prices/lamp', 99)
  await office.saysSoon(ALL_IS_WELL)
  const backup = await office.backup()
  await office.state.set('prices/rug', 99)
  await office.saysSoon(ALL_IS_WELL)
  await shop.close()

  await office.restore(backup)
  expect(await revert()).toMatchObject(warned)
  shop = await office.shop('shop', { data })
  expect(await revert()).toMatchObject(warned)
  await office.saysSoon(/recover --from shop/)
  expect(await revert()).toMatchObject(warned)

  await office.ask('recover', '--from', 'shop')
  expect(await revert()).toMatchObject({ code: 0, stderr: '' })
  await expect.poll(() => pricesAt(shop)).toEqual({})
})

test('a follower that has linked since the restore may be offline during a revert', async () => {
  const office = await Office.open({ history: { 'prices/*': 20 } })
  const shop = await office.shop('shop')
  await office.state.set('prices/lamp', 99)
  await office.saysSoon(ALL_IS_WELL)
  const data = await office.restore(await office.backup())
  await office.saysSoon(ALL_IS_WELL)
  await shop.close()
  await office.start(data)
  expect(await office.ask('revert', 'prices/*', '--since', '1h')).toMatchObject({ code: 0 })
})

test('revert lists offline followers, since it cannot detect a rollback before they link', async () => {
  const [data, snapshot] = [scratchDir(), scratchDir()]
  const office = await Office.open({ data, history: { 'prices/*': 20 } })
  const shops = [await office.shop('shop'), await office.shop('other', { keys: ['notes/*'] })]
  await office.state.set('prices/lamp', 99)
  await office.saysSoon(/All 3 nodes are linked and in step/)
  await office.server.close()
  await cp(data, snapshot, { recursive: true })
  await office.start(data)
  await office.state.set('prices/rug', 99)
  await expect.poll(() => pricesAt(shops[0]!)).toHaveProperty('prices/rug')
  for (const shop of shops) await shop.close()

  await office.start(snapshot)
  const { code, stderr } = await office.ask('revert', 'prices/*', '--since', '1h')
  expect([code, stderr]).toEqual([0, expect.stringContaining('only at or behind shop,')])
  // The second run must not take back the work in between.
  const period = /--since \S+ --until \S+/.exec(stderr)![0].split(' ')
  await beginMistake(office)
  await office.state.set('prices/vase', 1)
  expect(await office.ask('revert', 'prices/*', ...period)).toMatchObject({ code: 0 })
  expect(await pricesAt(office.server)).toEqual({ 'prices/vase': 1 })
})

test('revert lists an intermediate node only while one of its followers is offline', async () => {
  const office = await Office.open({ history: { 'prices/*': 20 } })
  const region = await office.shop('region', { keys: ['prices/*'] })
  const shop = await office.shop('shop', { leader: region.url, keys: ['prices/*'] })
  const said = async () => (await office.ask('revert', 'prices/*', '--since', '1h')).stderr
  await office.state.set('prices/lamp', 99)
  await office.saysSoon(/All 3 nodes are linked and in step/)
  expect(await said()).toBe('')
  await shop.close()
  expect(await said()).toContain('only at or behind region,')
})
