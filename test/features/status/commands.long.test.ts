import { expect, onTestFinished, test } from 'vitest'
import { pack } from '../../../src/core/codec.ts'
import { createServer, type Server } from '../../../src/index.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import type { StoreOpener } from '../../../src/store/opener.ts'
import { runningNode } from '../../server/running.ts'
import { scratchDir, serve } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { openVolume } from '../../support/volume.ts'

test('status --json prints what the node answers', async () => {
  const { url } = await runningNode({ id: 'reef' })
  const { code, stdout } = await run(['status', '--json', '--url', url])
  expect(code).toBe(0)
  expect(JSON.parse(stdout)).toMatchObject({ id: 'reef', ready: true, durable: false })
})

test('status describes the node, its links and the addresses it can not reach', async () => {
  const leader = await runningNode({ id: 'leader' })
  const flags = ['--id=reef', `--leader=${leader.url}`, '--peer=http://127.0.0.1:9']
  const { url } = await serve('--memory', ...flags)
  const status = async () => (await run(['status'], { SKERRY_URL: url })).stdout
  await expect.poll(status).toMatch(/^leader +leader at \S+ +open, has all/m)
  await expect.poll(status).toMatch(/^peer .*no link, \d+ attempts? failed, connect /m)
  expect(await status()).toMatch(
    /^node +reef at http.*, Skerry \d+\.\d+\.\d+.*\nstate +ready, up .*, data in memory only/m,
  )
})

test('status begins with what is wrong, and with --check exits with 1 if there is anything', async () => {
  const ask = async (server: Server, ...flags: string[]) =>
    run(['status', '--url', server.url, ...flags])
  const well = await runningNode({ memory: true, id: 'reef' })
  const calm = await ask(well, '--check')
  expect(calm).toMatchObject({
    code: 0,
    stdout: 'All is well. This node is linked with no other.\n',
  })

  const open: StoreOpener['open'] = async (env, options) => {
    const store = await LocalStore.open(new MemoryEngine(), env, options)
    await store.saveNotes([
      { name: 'peer/old', value: pack(['epoch', ['**'], true, 1n, false]) },
      { name: 'left/old', value: pack([1_700_000_000_000_000_000n, null, null, 'reef']) },
    ])
    return store
  }
  const again = await runningNode({ memory: false, store: { openVolume, open }, id: 'reef' })
  const told = await ask(again, '--check')
  expect(told.code).toBe(1)
  expect(told.stdout).toMatch(/^1 thing to look into, none urgent\. .*\nlater {2}old was replaced/)
  expect(told.stdout).toContain('(skerry forget old)')
  expect((await ask(again)).stdout).toMatch(/^1 thing[^]*^node +reef/m)
})

test('status shows the lag of an offline node, by pattern', async () => {
  const keys = ['--key=users/*', '--key=settings']
  const leader = await serve('--memory', '--id=leader', ...keys)
  const node = await serve(`--data=${scratchDir()}`, '--id=edge', `--leader=${leader.url}`, ...keys)
  const status = async () => (await run(['status'], { SKERRY_URL: leader.url })).stdout
  await expect.poll(status).toMatch(/^peer +edge +open, has all/m)
  node.command.kill('SIGTERM')
  await node.command.ending()
  await run(['set', 'users/1', '1'], { SKERRY_URL: leader.url })
  const away = /^known +edge +last linked on \S+, lacks 1 change, the oldest written \d+ s ago$/m
  await expect.poll(status).toMatch(away)
  expect(await status()).toMatch(/^edge lacks +users\/\* +1 change, the oldest written \d+ s ago$/m)
})

test('status of a node that is not there: exit 1', async () => {
  const { code, stderr } = await run(['status', '--url=http://127.0.0.1:9'])
  expect(stderr).toMatch(/^SKERRY_NODE_UNREACHABLE: no node answers at http:\/\/127\.0\.0\.1:9: /)
  expect(code).toBe(1)
})

test('status of an invalid address: exit 2', async () => {
  expect(await run(['status', '--url=reef'])).toMatchObject({ code: 2, stdout: '' })
})

test('status describes a node that was built without the pivot protocol', async () => {
  const node = await createServer({ memory: true, port: 0, id: 'reef' })
  onTestFinished(() => node.close())
  node.app.addHook('preSerialization', async (_request, _reply, status: object) => {
    return { ...status, pivot: undefined }
  })
  await node.listen()
  expect((await run(['status', '--json', '--url', node.url])).stdout).not.toContain('"pivot"')
  const { code, stdout } = await run(['status', '--url', node.url])
  expect(code).toBe(0)
  expect(stdout).toMatch(/^node +reef at /m)
})
