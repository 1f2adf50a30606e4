import { appendFileSync, readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { smallDisk } from '../../faults/small-disk.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'

test('erase leaves nothing readable on a disk that is really full', async (context) => {
  const disk = smallDisk(1) ?? context.skip('mounting a small disk is not allowed')
  const { url } = await runningNode()
  const directory = `${disk}/device`
  const client = connected(url, { offline: true, directory, keep: ['stops/*'] })
  const photo = await client.files.put(new Blob(['SECRET'.repeat(5000)]))
  await client.set('stops/1', { note: 'SECRET', photo })
  await client.sync.caughtUp()
  await expect.poll(() => client.sync.state.files.unsent).toBe(0)
  expect(() => appendFileSync(`${disk}/filler`, new Uint8Array(2 ** 20))).toThrow('ENOSPC')
  const stored = () =>
    readdirSync(directory)
      .filter((name) => !name.endsWith('.lock'))
      .map((name) => readFileSync(`${directory}/${name}`, 'utf8'))
      .join()
  const found = () => ['SECRET', 'stops', btoa('SECRET')].filter((each) => stored().includes(each))
  expect(found()).toHaveLength(3)
  await client.erase()
  expect(found()).toEqual([])
})
