import { expect, test, vi } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { findingsOf, signUp, startApp } from './scene.ts'

test('a failed onDeleted is a finding, and is repeated until it succeeds', async () => {
  const data = scratchDir()
  const user = vi.fn().mockRejectedValueOnce(new Error('the mail service is down'))
  const start = () => startApp({ onDeleted: { user } }, { data })
  let app = await start()
  const ada = await signUp(app, 'ada')
  await ada.must('delete-user', {})
  await expect.poll(() => findingsOf(app)).toContain('onDeleted')
  for (let starts = 0; starts < 2; starts++) {
    await app.node.close()
    app = await start()
    await expect.poll(() => app.node.status()).toMatchObject({ accounts: { pendingDeletions: 0 } })
  }
  expect(user.mock.calls.map(([id]) => id as string)).toEqual([ada.id, ada.id])
  expect(await findingsOf(app)).not.toContain('onDeleted')
})
