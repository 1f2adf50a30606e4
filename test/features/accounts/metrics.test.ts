import { anonymous } from 'better-auth/plugins/anonymous'
import { expect, test } from 'vitest'
import { account } from './commands.ts'
import { signUp, startApp, Visitor } from './scene.ts'

test('the metrics count accounts by state, and name no user', async () => {
  const app = await startApp({
    maxUsers: 8,
    plugins: [anonymous({ onLinkAccount: () => undefined })],
    onDeleted: { user: () => Promise.reject(new Error('not yet')) },
  })
  for (const name of ['ada', 'bob', 'cy']) await signUp(app, name)
  await new Visitor(app, 'dan').register()
  await new Visitor(app, 'guest').must('sign-in/anonymous', {})
  await account(app, 'suspend', 'bob@example.com')
  await account(app, 'delete', 'cy@example.com')
  expect((await app.node.metrics.metrics()).match(/^skerry_accounts.*/gm)).toEqual([
    'skerry_accounts{state="suspended"} 1',
    'skerry_accounts{state="guest"} 1',
    'skerry_accounts{state="unverified"} 1',
    'skerry_accounts{state="verified"} 1',
    'skerry_accounts_limit_ratio 0.5',
    'skerry_accounts_pending_deletions 1',
  ])
})
