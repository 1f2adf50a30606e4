// What a node does while another program has its database open.
import { statSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { connect } from '../../src/store/sqlite/driver.ts'
import { scratchDir } from '../cli/command.ts'
import { databaseIn } from './files.ts'

const LOCKED = { code: 'SKERRY_STORE_LOCKED' }

async function started(options: Parameters<typeof createServer>[0]) {
  const node = await createServer({ port: 0, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

function opened(data: string, readOnly = false) {
  const tool = connect(databaseIn(data), readOnly)
  onTestFinished(() => tool.close())
  return tool
}

test('a write lock of another program is reported as that, also at the leader, and writes go on after it', async () => {
  const data = scratchDir()
  const office = await started({ memory: true })
  const shop = await started({ id: 'shop', data, leader: office.url })
  const diskAtOffice = () => office.status().fleet.find(({ id }) => id === 'shop')?.disk
  await shop.state.set('sales/1', 1)
  await expect.poll(diskAtOffice).toMatchObject({ state: 'ok' })
  const tool = opened(data)
  tool.begin('IMMEDIATE')

  await expect(shop.state.set('sales/2', 2)).rejects.toMatchObject(LOCKED)
  await expect(shop.state.set('sales/3', 3)).rejects.toMatchObject(LOCKED)
  expect(await (await fetch(`${shop.url}/readyz`)).json()).toMatchObject(LOCKED)
  expect(shop.status()).toMatchObject({ disk: 'failed', diskLocked: true })
  expect((await shop.state.get('sales/1'))?.data).toBe(1)
  await expect.poll(diskAtOffice).toMatchObject({ state: 'failed', locked: true })

  tool.rollback()
  await expect.poll(() => shop.status().disk).toBe('ok')
  await shop.state.set('sales/4', 4)
  expect(await shop.state.list('sales/*')).toMatchObject([{ data: 4 }, { data: 1 }])
  await expect.poll(() => diskAtOffice()?.state).toBe('ok')
})

test('a start that meets the lock names it, and the next one works', async () => {
  const data = scratchDir()
  await (await createServer({ data })).close()
  const tool = opened(data)
  tool.begin('IMMEDIATE')
  await expect(createServer({ data })).rejects.toMatchObject(LOCKED)
  tool.rollback()
  await (await started({ data })).state.set('sales/1', 1)
})

test('a reader that makes the log grow is a finding, which ends with it even if nothing is written', async () => {
  const data = scratchDir()
  const node = await started({ data })
  const kinds = () => node.status().fleet[0]!.findings!.map(({ kind }) => kind)
  const logMebibytes = () => statSync(`${databaseIn(data)}-wal`).size / 2 ** 20
  let writes = 0
  const growTo = async (mebibytes: number) => {
    while (logMebibytes() < mebibytes)
      await node.state.set('catalogue', String(++writes % 10).repeat(4e6 + writes))
  }
  const report = opened(data, true)
  report.begin()
  await growTo(64)
  expect(kinds()).not.toContain('long-reader')
  await growTo(130)
  await expect.poll(kinds).toContain('long-reader')
  report.rollback()
  await expect.poll(kinds).not.toContain('long-reader')
  await expect.poll(logMebibytes).toBeLessThan(20)
})
