import { expect, test } from 'vitest'
import { lineTo } from '../../client/offline/tablet.ts'
import { runningNode } from '../../server/running.ts'
import { controlledEffect } from './scene.ts'

/** An office that runs the tasks, and a shop that has one of them and is then disconnected. */
async function openDisconnected() {
  const mail = controlledEffect()
  const tasks = { 'mails/*': { effect: mail.effect, runsOn: 'office', attempts: 1 } }
  const office = await runningNode({ id: 'office', tasks })
  const line = await lineTo(office)
  const shop = await runningNode({ id: 'shop', leader: line.url, tasks })
  await office.state.set('mails/1', { dueAt: null })
  await expect.poll(() => shop.state.get('mails/1')).not.toBeNull()
  line.cut()
  /** Begins a try at the office, later than all writes of the shop so far. */
  async function beginTry() {
    const mark = shop.store.nextStamp()
    await expect.poll(() => office.store.nextStamp() > mark).toBe(true)
    await office.state.patch('mails/1', { dueAt: 0 })
    const running = await mail.next()
    line.heal()
    return running
  }
  return { office, shop, beginTry }
}

test('a try does not undo a cancel that is on its way', async () => {
  const { office, shop, beginTry } = await openDisconnected()
  await shop.state.delete('mails/1')
  const running = await beginTry()
  await expect.poll(() => office.state.get('mails/1')).toBeNull()
  running.resolve(undefined)
})

test('a try does not give its key to a task that has replaced it at another node', async () => {
  const { office, shop, beginTry } = await openDisconnected()
  const { data } = await shop.state.set('mails/1', { dueAt: null, isNew: true })
  const running = await beginTry()
  await expect.poll(async () => (await office.state.get('mails/1'))?.data).toMatchObject(data)
  running.resolve(undefined)
})
