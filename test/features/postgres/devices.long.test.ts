import { expect, test } from 'vitest'
import { tablet } from '../../client/offline/tablet.ts'
import { serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

test('a server lists the devices of another, which need not lead', async () => {
  const name = newName()
  const leading = await serverOn(postgres.url, { name })
  await expect.poll(() => leading.status().leads).toBe(true)
  const other = await serverOn(postgres.url, { name })
  const listAt = async (url: string) => (await fetch(`${url}/_skerry/devices`)).json()
  await tablet({ appVersion: '2.1' }).visit(other)
  await expect.poll(() => listAt(other.url)).toMatchObject({ devices: [{ connected: true }] })
  await other.close()
  expect(await listAt(leading.url)).toMatchObject({
    devices: [{ appVersion: '2.1', connected: false }],
  })
})
