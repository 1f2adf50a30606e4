import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { shareChromium } from '../browser/chromium.ts'
import { scratchDir } from '../cli/command.ts'
import { tokenOf } from '../features/files/scene.ts'
import { DAY, provider } from '../features/tasks/scene.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { builtNode } from '../server/built-node.ts'
import { logbook } from '../server/logbook.ts'
import { Visitor } from './page.ts'

shareChromium()

const onDisk = () => ({ memory: false, data: scratchDir(), logger: logbook().logger })

test('in Chromium: the backup of each node is shown as `skerry status` says it', async (context) => {
  const visitor = await Visitor.open(context)
  const to = join(scratchDir(), 'bucket')
  const office = await builtNode({ id: 'office', ...onDisk(), backup: { to } })
  const { page } = await visitor.visit(office.url)
  const tile = () => expect.poll(() => page.getByRole('region', { name: /backup/i }).innerText())
  await tile().toContain('continuous, has every write')

  renameSync(to, `${to}.away`)
  writeFileSync(to, '')
  await office.state.set('sales/1', 1)
  await tile().toMatch(/continuous, \d+ s behind/)
  rmSync(to)
  renameSync(`${to}.away`, to)

  const leader = office.url
  await builtNode({
    id: 'shop1',
    leader,
    ...onDisk(),
    backup: { to: join(scratchDir(), 'bucket') },
  })
  await (await builtNode({ id: 'shop2', leader, ...onDisk() })).backupTo(scratchDir())
  await builtNode({ id: 'shop3', leader })
  // Otherwise a report may be 30 s old.
  await fetch(`${leader}/_skerry/status?inquire`)
  const row = (id: string) =>
    expect.poll(() => page.locator('.nodes tr', { hasText: id }).innerText())
  await row('office').toContain('continuous, ')
  await row('shop1').toContain('continuous, has every write')
  await row('shop2').toMatch(/last on 2\d{3}-/)
  await row('shop3').toContain('no backup')
  await page.locator('[data-node="shop3"]').last().click()
  await page.getByText('no backup; set --backup-to or --backup-dir').waitFor()
  expect(visitor.complaints).toEqual([])
})

test('in Chromium: scheduled tasks are listed with their errors after a restart, retried and deleted', async (context) => {
  const visitor = await Visitor.open(context)
  const mail = provider()
  mail.isDown = true
  const tokenFile = await tokenFileOf({
    boss: [{ verbs: ['admin', 'read', 'write', 'delete'] }],
    auditor: [{ verbs: ['admin', 'read'] }],
    watcher: [{ verbs: ['monitor', 'read'] }],
  })
  const refuse = () => Promise.reject(new Error('the bank has refused the key'))
  const tasks = {
    'mails/*': { effect: mail.effect, attempts: 1 },
    'charges/*': { effect: refuse, attempts: 1000 },
  }
  const options = { ...onDisk(), tokenFile, tasks }
  const first = await builtNode(options)
  for (const path of ['mails/ada', 'mails/bob', 'charges/7'])
    await first.state.set(path, { dueAt: 0 })
  await first.state.set('mails/later', { dueAt: Date.now() + 2 * DAY })
  await first.state.set('mails/held', { dueAt: null })
  await first.runDueTasks()
  await first.close()
  const { url, state } = await builtNode(options)

  const dashboard = await visitor.visit(url)
  const { page } = dashboard
  const signIn = async (name: string) => {
    await page.evaluate(`sessionStorage.setItem('skerry token', '${tokenOf(name)}')`)
    await page.reload()
  }
  await signIn('boss')
  await dashboard.shows('scheduled tasks have failed')
  await page.getByRole('link', { name: 'See the tasks' }).click()
  const rows = page.locator('tbody tr')
  await expect
    .poll(() => rows.allInnerTexts())
    .toEqual([
      expect.stringMatching(/^mails\/ada.*given up.*1 try.*the provider is down.*\d\d:\d\d/s),
      expect.stringMatching(/^mails\/bob.*given up/s),
      expect.stringMatching(/^charges\/7.*failing.*\d\d:\d\d.*the bank has refused the key/s),
      expect.stringMatching(/^mails\/held\s+held/),
      expect.stringMatching(/^mails\/later\s+waiting\s+\d+ \w+ .*\d\d:\d\d/),
    ])
  const ask = (path: string, verb: string) =>
    rows
      .filter({ hasText: path })
      .getByRole('button', { name: `${verb}…` })
      .click()

  mail.isDown = false
  await ask('mails/ada', 'Retry')
  await dashboard.button('Retry').click()
  await expect.poll(() => state.keys('mails/*')).toEqual(['mails/bob', 'mails/held', 'mails/later'])
  await dashboard.button('Retry all failed…').first().click()
  await dashboard.button('Retry all').click()
  await expect.poll(() => state.keys('mails/*')).toEqual(['mails/held', 'mails/later'])

  // A task that has replaced the shown one is not deleted unseen.
  await ask('mails/held', 'Delete')
  await state.set('mails/held', { dueAt: null, to: 'eve' })
  await dashboard.button('Delete').click()
  await dashboard.shows('Somebody has just changed this entry')
  await ask('mails/later', 'Delete')
  await dashboard.button('Delete').click()
  await dashboard.shows('mails/later is deleted.')
  expect(await state.keys('mails/*')).toEqual(['mails/held'])
  await dashboard.button('held').click()
  await expect.poll(() => rows.count()).toBe(1)

  // The task that is left has failed for under five minutes, and is no finding yet.
  await dashboard.moves('overview')
  await page.getByRole('heading', { name: 'A scheduled task is failing' }).waitFor()
  await dashboard.moves('tasks?show=held')

  await signIn('auditor')
  await rows.waitFor()
  await expect.poll(() => rows.getByRole('button').allInnerTexts()).toEqual(['Run…'])
  await signIn('watcher')
  await dashboard.tab('Overview').waitFor()
  await expect.poll(() => dashboard.tab('Tasks').count()).toBe(0)
})
