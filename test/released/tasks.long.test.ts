import { expect, onTestFinished, test } from 'vitest'
import type { TaskPage } from '../../src/features/tasks/operator-api.ts'
import { scratchDir } from '../cli/command.ts'
import { logbook } from '../server/logbook.ts'
import { runningNode } from '../server/running.ts'
import { releasedBuild } from './builds.ts'

test('a task that 0.9.0 has given up is listed, and gets a stored error at its next try', async () => {
  const effect = () => Promise.reject(new Error('the provider is down'))
  const tasks = { 'mails/*': { effect, attempts: 1 } }
  const options = { port: 0, memory: false, data: scratchDir(), logger: logbook().logger, tasks }
  const old = await (await releasedBuild('c1dcbf44')).createServer(options)
  onTestFinished(() => old.close())
  await old.listen()
  await old.state.set('mails/1', { dueAt: 0 })
  await old.runDueTasks()
  await old.close()

  const node = await runningNode(options)
  const list = async () => {
    const { rows } = (await (await fetch(`${node.url}/_skerry/tasks/list`)).json()) as TaskPage
    return rows.map(({ state, tries, error }) => [state, tries, error])
  }
  expect(await list()).toEqual([['givenUp', 1, undefined]])
  await node.state.patch('mails/1', { dueAt: 0 })
  await node.runDueTasks()
  expect(await list()).toEqual([['givenUp', 2, 'the provider is down']])
})
