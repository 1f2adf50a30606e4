import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createServer } from 'skerry'
import { connect } from 'skerry/client'
import { LinkProxy } from 'skerry/testing'
import { writeAccessFiles } from './access.ts'
import { addTask, keepTeam, type Paths } from './page/tasks.ts'

test('offline edits merge, and only members can write', { timeout: 60_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'board-'))
  const passwords = await writeAccessFiles(folder)
  const tokenFile = join(folder, 'tokens.json')
  const node = await createServer({ memory: true, port: 0, tokenFile })
  await node.listen()
  const proxy = await LinkProxy.open(node.url)
  const ada = connect<Paths>(node.url, { offline: true, directory: join(folder, 'ada') })
  const bob = connect<Paths>(proxy.url, { offline: true, directory: join(folder, 'bob') })
  t.after(async () => {
    for (const each of [ada, bob, node, proxy]) await each.close()
    rmSync(folder, { recursive: true })
  })
  await ada.signIn({ name: 'ada', password: passwords.ada })
  await bob.signIn({ name: 'bob', password: passwords.bob })
  const { path } = await addTask(ada, 'design', 'Draw a logo', 'todo')
  await ada.sync.caughtUp()
  await keepTeam(bob, 'design')
  await bob.sync.caughtUp()

  proxy.cut()
  await ada.patch(path, { status: 'doing', tags: { brand: true } })
  await bob.patch(path, { status: 'done', tags: { urgent: true } })
  const forbidden = await addTask(bob, 'support', 'Not my team', 'todo')
  proxy.heal()
  await bob.sync.caughtUp()

  assert.deepEqual((await ada.get(path))?.data.tags, { brand: true, urgent: true })
  assert.deepEqual(bob.sync.state.conflicts?.[0].replaced, { status: 'doing' })
  assert.equal(bob.sync.state.refused[0].write.path, forbidden.path)
})
