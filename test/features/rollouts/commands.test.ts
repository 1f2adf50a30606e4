import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { run } from '../../cli/command.ts'

test('applied and rollout accept a path with a leading slash, as other commands do', async () => {
  const { url, state } = await runningNode()
  await state.set('settings/till', { version: 12 })
  const applied = await run(['applied', '/settings/till', '--url', url])
  expect(applied).toMatchObject({ code: 0, stderr: '' })
  const { stdout } = await run(['rollout', '/settings/till', '--url', url, '--json'])
  expect(JSON.parse(stdout)).toMatchObject({ path: 'settings/till', version: '12' })
})
