import { expect, onTestFinished, test } from 'vitest'
import { type Client, type FileReference, sqliteStorage } from '../../../src/client.ts'
import { arrives, photo, stored } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { sqlDatabase } from './sql-database.ts'

const BYTES = 100
const FEW = 2
const MANY = 30

type Job = (client: Client, picture: FileReference) => Promise<unknown>

/** Counts how often a job reads the row of a picture that it does not touch, on a till that has fetched them all. */
async function countPictureReads(pictures: number, job: Job): Promise<number> {
  const node = await runningNode()
  const [picture, ...others] = await Promise.all(
    Array.from({ length: pictures }, (_, n) => stored(node, `articles/${n}`, BYTES)),
  )
  await node.state.patch('articles/0', { stock: 9 })
  const database = sqlDatabase(':memory:')
  onTestFinished(() => database.close())
  let reads = 0
  const storage = sqliteStorage({
    ...database,
    async getAllAsync(sql, values) {
      const rows = await database.getAllAsync(sql, values)
      const text = JSON.stringify(rows)
      reads += others.filter(({ $file }) => text.includes(`file ${$file}`)).length
      return rows
    },
  })
  const client = connected(node.url, { offline: 'till', storage, keep: ['articles/*'] })
  const isIdle = { unsent: 0, unsentBytes: 0, missing: 0 }
  // Transfers take turns, so the end of an upload shows that the work before it has ended too.
  const upload = async (path: string) => {
    const file = await client.files.put(photo(BYTES).blob)
    await client.set(path, { photo: file })
    await arrives(node, path, file)
    await expect.poll(() => client.sync.state.files).toEqual(isIdle)
  }
  await client.sync.caughtUp()
  await expect.poll(() => client.sync.state.files).toEqual(isIdle)
  await upload('receipts/1')
  reads = 0
  await job(client, picture!)
  await client.sync.caughtUp()
  await upload('receipts/2')
  await client.close()
  return reads
}

test.each<[string, Job]>([
  [
    'a sale',
    (client) =>
      client.batch([
        { op: 'push', path: 'sales/*', data: { cents: 1 } },
        { op: 'add', path: 'articles/0', data: { stock: -1 } },
      ]),
  ],
  ['a new price', (client, picture) => client.set('articles/0', { photo: picture, cents: 2 })],
  [
    'a new picture with a condition',
    async (client) => {
      const file = await client.files.put(photo(BYTES).blob)
      await client.patch('articles/0', { back: file }, { ifMatch: '*' })
    },
  ],
])('%s and an upload read no more rows beside many pictures than beside few', async (_, job) => {
  expect(await countPictureReads(MANY, job)).toBeLessThanOrEqual(await countPictureReads(FEW, job))
})
