import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { RECORD } from '../../../src/store/records.ts'
import { scratchDir } from '../../cli/command.ts'
import { flipBits } from '../../faults/files.ts'
import { restoreFrom, SendingNode } from './continuous.ts'
import { HOUR_MS } from './scene.ts'

const startSent = async () => (await new SendingNode().start()).sent()

test('no segment has a session', async () => {
  const node = await startSent()
  await node.server.store.saveNotes([
    { name: `${RECORD.accountSessions}1`, value: Buffer.from('a session') },
    { name: `${RECORD.accounts}1`, value: Buffer.from('an account') },
  ])
  await node.sent()
  const sent = node.segments.map((file) => gunzipSync(readFileSync(file))).join()
  expect([sent.includes('an account'), sent.includes('a session')]).toEqual([true, false])
})

test('a token that was revoked after the base stays revoked in a restore', async () => {
  const tokenFile = join(scratchDir(), 'tokens.json')
  const tokens = ['kept', 'revoked'].map((name) => ({
    name,
    token: name.padEnd(40, 'x'),
    rights: [{ verbs: ['read'] }],
  }))
  writeFileSync(tokenFile, JSON.stringify({ tokens }))
  const node = await (await new SendingNode().start({}, { tokenFile })).sent()
  writeFileSync(tokenFile, JSON.stringify({ tokens: tokens.slice(0, 1) }))
  await node.save('price', 1)

  const restoredFile = join(scratchDir(), 'tokens.json')
  const restored = await restoreFrom(node.to, ['--token-file', restoredFile])
  const { url } = await restored.open({ tokenFile: restoredFile })
  const responses = await Promise.all(
    tokens.map(({ token }) =>
      fetch(`${url}/price`, { headers: { authorization: `Bearer ${token}` } }),
    ),
  )
  expect(responses.map(({ status }) => status)).toEqual([200, 401])
})

test('a file that the bucket lacks counts as behind, also after a restart', async () => {
  const node = await startSent()
  const readBehindMs = () => node.server.status().backupState!.behindMs
  const obstacle = join(node.to, 'files')
  writeFileSync(obstacle, '')
  await node.server.state.set('job', await node.server.putFile(new Blob(['a photo'])))
  const { length } = node.segments
  node.clock.skip(60_000)
  await expect.poll(() => node.segments.length).toBeGreaterThan(length)
  await expect.poll(node.findings).toContain('has not backed up')

  const skipping = setInterval(() => node.clock.skip(1000), 10)
  await node.server.close().finally(() => clearInterval(skipping))
  await node.start()
  expect(readBehindMs()).toBeGreaterThanOrEqual(60_000)
  rmSync(obstacle)
  await node.sent()
  expect((await restoreFrom(node.to)).code).toBe(0)
})

test('a record that is damaged on the node stays in its backup, and is restored', async () => {
  const node = await startSent()
  await node.save('invoice', 'two hundred')
  await node.server.close()
  await flipBits(node.data, 'two hundred')
  await (await node.start({ keepFor: '1s' })).save('later', 1)
  for (let bases = 0; bases < 3; bases++) {
    node.clock.skip(HOUR_MS)
    await node.takeBase()
  }
  expect(node.findings()).toContain('the last base lacks damaged records')

  const restored = await restoreFrom(node.to)
  expect(restored.code).toBe(0)
  const { state } = await restored.open()
  expect(await state.get('invoice')).toMatchObject({ data: 'two hundred' })
  expect(await state.get('later')).toMatchObject({ data: 1 })
})

test('a file that the node has lost stays in its backup, and is restored', async () => {
  const node = await (await new SendingNode().start({ keepFor: '1s' })).sent()
  const photo = await node.server.putFile(new Blob(['a photo']))
  await node.save('job', { photo })
  rmSync(join(node.data, 'files', photo.$file))
  for (let bases = 0; bases < 3; bases++) {
    node.clock.skip(HOUR_MS)
    await node.takeBase()
  }

  const restored = await restoreFrom(node.to)
  expect(restored.code).toBe(0)
  expect(readFileSync(join(restored.data, 'files', photo.$file), 'utf8')).toBe('a photo')
})
