import { join } from 'node:path'
import { expect, test } from 'vitest'
import { containing } from '../../../server/logbook.ts'
import { account } from '../commands.ts'
import { startApp, Visitor } from '../scene.ts'
import { OLD, shown } from './scene.ts'

// Each file has the form in which its system exports users. Ada may sign in there, Bob may not, and Cy is deleted.

const exported = (name: string) => join(import.meta.dirname, 'exports', name)

const FIREBASE = ['--firebase-config', exported('firebase-config.txt')]
const SUSPENDED = 'ACCOUNT_SUSPENDED'
const UNVERIFIED = 'EMAIL_NOT_VERIFIED'

test.each([
  { file: 'supabase.csv', id: 'u1', name: 'Ada', bob: SUSPENDED, ignored: 'phone' },
  { file: 'auth0.ndjson', id: 'auth0|65a1', name: 'ada', bob: UNVERIFIED, ignored: '_tmp_is' },
  { file: 'clerk.csv', id: 'user_1', name: 'Ada', bob: UNVERIFIED, ignored: 'totp_secret' },
  { file: 'firebase.json', id: 'u1', name: 'Ada', bob: SUSPENDED, ignored: 'createdAt' },
  { file: 'rails.csv', id: '1', name: 'ada', bob: SUSPENDED, ignored: 'unlock_token' },
  { file: 'laravel.csv', id: '1', name: 'Ada', bob: SUSPENDED, ignored: 'remember_token' },
  { file: 'better-auth.csv', id: 'u1', name: 'Ada', bob: SUSPENDED, ignored: 'twoFactorEnabled' },
])('$file lets in those who could sign in before', async ({ file, id, name, bob, ignored }) => {
  const app = await startApp()
  const flags = file === 'firebase.json' ? FIREBASE : []
  const result = await account(app, 'import', exported(file), ...flags)
  expect(result).toMatchObject({ code: 0, stdout: containing('2 added') })
  expect(result.stderr).toMatch(new RegExp(`^ignored fields: .*${ignored}`, 'm'))

  expect((await new Visitor(app, 'ada').signIn(OLD)).id).toBe(id)
  expect(await shown(app, id)).toMatchObject({ name })
  const body = { email: 'bob@example.com', password: OLD }
  const refusal = await new Visitor(app, 'bob').call('sign-in/email', body)
  expect(await refusal.json()).toMatchObject({ code: bob })
})
