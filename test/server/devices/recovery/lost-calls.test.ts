import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { runAction } from '../../../../src/client.ts'
import { skerryError } from '../../../../src/core/errors.ts'
import type { Filter } from '../../../../src/index.ts'
import { runAnswering } from '../../../cli/answering.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { CLERK, KEPT, type openBilling, sell, sellOn, sellUnanswered, visit } from './billing.ts'
import { opened } from './lost-calls.ts'
import { EVERY_VERB, later, LoneNode, said } from './scene.ts'
import { PAUSED, refused, resume } from './seats.ts'

const sellByRest = (node: LoneNode, seat: string) =>
  node.state.push('sell/*', { seat, ticket: seat })

/** A node that has gone back to before Ada's sale of the seat `a`. */
async function afterLoss(way: 'backup' | 'snapshot', ...given: Parameters<typeof openBilling>) {
  const scene = await opened(...given)
  const goBack = await scene.node[way]()
  await sellOn(scene.ada, scene.node, 'a')
  await goBack()
  return { ...scene, goBack }
}

test.for(['backup', 'snapshot'] as const)(
  'after going back to a %s, a call returns with its hidden effects, and fires no hook',
  async (way) => {
    const afterWrite = vi.fn()
    const write: Filter['write'] = (_path, _data, { principal }) => {
      if (principal !== 'ada') throw new Error('only clerks make bills')
    }
    const filters = { 'bills/*': { write, afterWrite, read: () => ({ data: {} }) } }
    const { node, ada } = await afterLoss(way, { filters })
    await ada.visit(node)
    await node.start()
    await expect(sellByRest(node, 'a')).rejects.toMatchObject(PAUSED)
    expect(await resume(node)).toMatchObject(refused(/At least 1 lost call/))

    await ada.visit(node)
    expect((await node.recover('--dry-run')).stdout).not.toContain('--trust')
    expect(await node.recover()).toMatchObject(said(0, /added\tbills\/1\tada\tof the call sell\//))
    expect(afterWrite).toHaveBeenCalledTimes(1)
    expect(await resume(node)).toMatchObject(said(0, /run again/))
    await sellOn(ada, node, 'b')
    expect(await node.dataAt('bills/1')).toMatchObject({ seat: 'a' })
    expect(await node.dataAt('bills/2')).toMatchObject({ seat: 'b' })
    expect(await node.dataAt('totals/all')).toEqual({ sold: 2 })
    expect(await node.status()).toContain('All is well')
  },
)

test('a lost call without a seal is counted, and only --force resumes, for good', async () => {
  const { node, ada, bob } = await opened()
  const rollBack = await node.snapshot()
  await sellByRest(node, 'a')
  await (await ada.visit(node)).close()
  await sellByRest(node, 'b')
  await (await bob.visit(node)).close()
  await rollBack()
  await ada.visit(node)
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(1, /At least 1 lost call/))
  expect(await resume(node)).toMatchObject(refused(/At least 1 lost call .* up to 20/))
  expect(await resume(node, '--force')).toMatchObject({ code: 0 })
  await bob.visit(node)
  await sellByRest(node, 'c')
  expect(await node.status()).toContain('further loss')
  await resume(node)
  expect(await node.status()).not.toContain('further loss')
})

test('a late device with further lost calls is reported, and pauses nothing', async () => {
  const { node, ada, bob } = await opened()
  const rollBack = await node.snapshot()
  await sellOn(ada, node, 'a')
  await sellOn(bob, node, 'b')
  await rollBack()
  await ada.visit(node)
  await expect(sellByRest(node, 'b')).rejects.toMatchObject(PAUSED)
  expect(await node.recover()).toMatchObject({ code: 0 })
  expect(await resume(node)).toMatchObject(said(0, /run again/))
  await bob.visit(node)
  await expect(sellByRest(node, 'a')).rejects.toThrow('is taken')
  expect(await node.status()).toContain('further loss since it was resumed. At least 1 lost call')
  expect(await node.recover()).toMatchObject({ code: 0 })
  expect(await node.dataAt('totals/all')).toEqual({ sold: 2 })
  expect(await node.status()).toContain('All is well')
})

test('a loss after a resume pauses the node again', async () => {
  const { node, ada, bob } = await afterLoss('backup')
  await resume(node, '--force')
  await later()
  const rollBack = await node.snapshot()
  await sellOn(bob, node, 'b')
  await rollBack()
  await ada.visit(node)
  await expect(node.state.transaction(() => [])).resolves.toEqual([])
  await bob.visit(node)
  await expect(sellByRest(node, 'c')).rejects.toMatchObject(PAUSED)
})

test('on a terminal, a resume lists what is missing and asks; nothing advises --trust meanwhile', async () => {
  const { node, ada } = await opened()
  const rollBack = await node.snapshot()
  await sellByRest(node, 'a')
  await (await ada.visit(node)).close()
  await rollBack()
  await ada.visit(node)
  for (const flags of [['--dry-run'], []]) {
    const { stdout } = await node.recover(...flags)
    expect(stdout).toMatch(/skipped\tseats\/a/)
    expect(stdout).not.toContain('--trust')
  }
  const answer = (line: string) =>
    runAnswering(line, ['recover', '--resume', '--url', node.url], undefined, {
      SKERRY_TOKEN: tokenOf('boss'),
    })
  expect(await answer('n')).toMatchObject(refused(/At least 1 lost call[^]*\[y\/N]/))
  await expect(sellByRest(node, 'b')).rejects.toMatchObject(PAUSED)
  expect(await answer('y')).toMatchObject(said(0, /run again/))
})

test('the finding counts the calls that ran before the proof of the loss', async () => {
  const { node, ada } = await afterLoss('snapshot')
  await sellByRest(node, 'b')
  await ada.visit(node)
  expect(await node.status()).toContain('It ran 1 call or transaction before it knew of the loss')
  expect(await node.recover()).toMatchObject(said(1, /conflict\tbills\/1/))
  await node.recover('--dismiss')
  expect(await resume(node)).toMatchObject(refused(/At least 1 lost call/))
})

test.for(['backup', 'snapshot'] as const)(
  'after going back to a %s, an unanswered call is in doubt until its retry by name',
  async (way) => {
    const { node, ada, bob } = await opened()
    const goBack = await node[way]()
    await sellUnanswered(ada, node, 'a')
    await (await bob.visit(node)).close()
    await goBack()
    await runAction(await ada.start(), 'sell/*', sell, { seat: 'b', ticket: 'never sent' })
    await bob.visit(node)
    await visit(ada, node)
    await resume(node, '--force')
    const { sync } = await ada.visit(node)
    expect(sync.state.refused).toMatchObject([{ error: { code: 'SKERRY_CALL_IN_DOUBT' } }])
    await expect.poll(() => node.status()).toMatch(/1 write of ada .*IN_DOUBT.*may have run/)
    await sync.retry()
    await sync.caughtUp()
    expect(await node.state.keys()).not.toContain('seats/a')
    expect(await node.dataAt('seats/b')).toMatchObject({ ticket: 'never sent' })

    await sync.retry('sell/*')
    await expect.poll(() => node.dataAt('seats/a')).toMatchObject({ number: 2 })
    await expect.poll(() => node.status()).not.toContain('IN_DOUBT')
  },
)

test('restarts, and a rollback that loses only plain writes, pause nothing and raise no doubt', async () => {
  const { node, ada, bob } = await opened()
  for (const seat of 'abcdef') {
    await sellOn(ada, node, seat)
    await node.start()
  }
  await sellUnanswered(bob, node, 'g')
  const rollBack = await node.snapshot()
  await (await ada.visit(node)).set('notes/1', 'lost')
  await ada.start()
  await rollBack()
  await ada.visit(node)
  expect((await bob.visit(node)).sync.state.refused).toEqual([])
  await sellByRest(node, 'h')
  expect(await node.dataAt('totals/all')).toEqual({ sold: 8 })
})

test('a device of a restored test copy neither pauses the original nor plants entries there', async () => {
  const { node, ada } = await opened()
  const original = node.data
  const restore = await node.backup()
  await restore()
  await resume(node)
  await sellOn(ada, node, 'a')
  await node.start(original)
  await ada.visit(node)
  await sellByRest(node, 'b')
  expect(await node.recover('--foreign')).toMatchObject(said(1, /lacks the key/))
  expect(await node.dataAt('seats/a')).toBeNull()
})

test('an empty store believes a user of the token file, until its first resume', async () => {
  const { node, ada, bob } = await opened()
  await sellOn(ada, node, 'a')
  await node.start()
  await sellOn(bob, node, 'b')
  await node.startEmpty()
  await node.state.set('totals/all', { sold: 0 })
  await ada.visit(node)
  await expect(sellByRest(node, 'a')).rejects.toMatchObject(PAUSED)
  expect(await node.recover()).toMatchObject(said(1, /skipped\tsell\/.*lacks the key/))
  await resume(node, '--force')
  await bob.visit(node)
  await sellByRest(node, 'c')
})

test('an empty store believes nobody after 30 days', async () => {
  const { node, ada } = await opened()
  await sellOn(ada, node, 'a')
  await node.startEmpty()
  await node.state.set('totals/all', { sold: 0 })
  vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  vi.setSystemTime(Date.now() + 31 * 86_400_000)
  await node.start()
  await ada.visit(node)
  await sellByRest(node, 'b')
})

test('an empty store believes no anonymous visitor, and nobody on a node without tokens', async () => {
  const tokenFile = await tokenFileOf({})
  const tokens = [{ name: 'boss', token: tokenOf('boss'), rights: EVERY_VERB }]
  writeFileSync(tokenFile, JSON.stringify({ tokens, anonymous: CLERK }))
  for (const options of [{ tokenFile }, {}]) {
    const node = await LoneNode.open({ actions: { 'sell/*': sell }, ...options })
    const visitor = tablet({ keep: KEPT })
    await node.state.set('totals/all', { sold: 0 })
    await sellOn(visitor, node, 'a')
    await node.startEmpty()
    await node.state.set('totals/all', { sold: 0 })
    await sellOn(visitor, node, 'b')
    expect(await node.dataAt('seats/b')).toMatchObject({ number: 1 })
  }
})

test('a witness whose decisions were altered pauses nothing', async () => {
  const { node, ada } = await opened()
  await sellOn(ada, node, 'a')
  await node.start()
  let altered = 0
  class Altering extends WebSocket {
    override send(text: string): void {
      super.send(text.replace(/("decided":"\w+)\.1\./, (_, run) => (altered++, `${run}.9.`)))
    }
  }
  await ada.visit(node, { WebSocket: Altering })
  expect(altered).toBeGreaterThan(0)
  await sellByRest(node, 'b')
})

test('with pauseActions: false, a proven loss pauses nothing', async () => {
  const { node, ada } = await afterLoss('snapshot', { pauseActions: false })
  await sellOn(ada, node, 'b')
  expect(await node.status()).not.toContain('paused')
})

test('a proof of a loss that the store fails to take pauses all the same', async () => {
  const { node, ada } = await afterLoss('snapshot')
  const saving = vi.spyOn(node.server.store, 'changeNotes').mockRejectedValue(new Error('full'))
  await ada.visit(node)
  await expect(sellByRest(node, 'a')).rejects.toMatchObject(PAUSED)
  saving.mockRestore()
  expect(await resume(node)).toMatchObject(refused(/At least 1 lost call/))
})

test('a call that has run keeps its seal if the next of its message meets the pause', async () => {
  const { node, ada } = await opened()
  const rollBack = await node.snapshot()
  const offline = await ada.start()
  for (const seat of 'ab') await runAction(offline, 'sell/*', sell, { seat, ticket: seat })
  const { pause } = node.state.text.parts
  const { store } = node.server
  const { seq } = store
  vi.spyOn(pause!, 'assertRunning').mockImplementation(() => {
    if (store.seq > seq) throw skerryError('ACTIONS_PAUSED')
  })
  await (await visit(ada, node)).close()
  await rollBack()
  await visit(ada, node)
  expect(await node.recover()).toMatchObject(said(0, /added\tbills\/1/))
  expect(await resume(node)).toMatchObject({ code: 0 })
  await ada.visit(node)
  expect(await node.dataAt('seats/b')).toMatchObject({ number: 2 })
})

test('a drop says that numbers will repeat, and that the earlier directory still has the calls', async () => {
  const { node, ada } = await opened()
  const restore = await node.backup()
  await sellOn(ada, node, 'a')
  const earlier = node.data
  await restore()
  await ada.visit(node)
  expect(await node.recover('--drop')).toMatchObject(said(0, /a second time.*going back to it/s))
  expect(await resume(node)).toMatchObject(refused(/numbers are given out a second time/))
  await node.start(earlier)
  await sellOn(ada, node, 'b')
  expect(await node.dataAt('bills/2')).toMatchObject({ seat: 'b' })
  expect(await node.status()).toContain('All is well')
})

test('a call that was dropped does not return after the next loss', async () => {
  const { node, ada, goBack } = await afterLoss('backup')
  await ada.visit(node)
  expect(await node.recover('--drop')).toMatchObject({ code: 0 })
  await (await ada.visit(node)).set('notes/1', 'lost')
  await ada.start()
  await goBack()
  await ada.visit(node)
  await node.recover()
  expect(await node.dataAt('bills/1')).toBeNull()
})

test('a transaction that began before the proof of a loss does not commit after it', async () => {
  const { node, ada } = await afterLoss('snapshot')
  const booking = node.state.transaction(async () => {
    await ada.visit(node)
    return [{ op: 'set', path: 'seats/a', data: { ticket: 'second' } }]
  })
  await expect(booking).rejects.toMatchObject(PAUSED)
})
