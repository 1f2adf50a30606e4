import { expect, test } from 'vitest'
import type { AccountPage } from '../../../src/features/accounts/operator-api.ts'
import { account, failure } from './commands.ts'
import { type App, signUp, startApp } from './scene.ts'

async function listed(app: App, ...args: string[]) {
  const { stdout } = await account(app, 'list', '--json', ...args)
  const { accounts, total } = JSON.parse(stdout) as AccountPage
  return [total, ...accounts.map(({ name }) => name)]
}

test('list searches, filters and pages, with the newest first', async () => {
  const app = await startApp()
  expect(await account(app, 'list')).toMatchObject({ code: 0, stdout: '', stderr: '0 accounts.\n' })
  const { adapter } = await app.auth.$context
  for (const [name, email, day] of [
    ['Bob Ørsted', 'bob@north.example', 2],
    ['Cy North', 'cy@south.example', 3],
    ['Ada', 'ada@north.example', 1],
  ] as const) {
    const createdAt = new Date(Date.UTC(2026, 0, day))
    const data = { id: `id-${day}`, name, email, emailVerified: day > 1, createdAt }
    await adapter.create({ model: 'user', data, forceAllowId: true })
  }
  await account(app, 'suspend', 'id-2')
  expect(await account(app, 'list', '--limit', '2')).toMatchObject({
    stdout: [
      'ID    NAME        ADDRESS            CREATED            STATE',
      'id-3  Cy North    cy@south.example   2026-01-03T00:00Z  verified',
      'id-2  Bob Ørsted  bob@north.example  2026-01-02T00:00Z  suspended\n',
    ].join('\n'),
    stderr: '3 accounts, page 1 of 2. Add --page 2 for the next.\n',
  })
  expect(await listed(app, '--limit', '2', '--page', '2')).toEqual([3, 'Ada'])
  expect(await listed(app, '--page', '2')).toEqual([3])
  expect(await listed(app, 'NORTH', 'south')).toEqual([1, 'Cy North'])
  expect(await listed(app, 'ørsted')).toEqual([1, 'Bob Ørsted'])
  expect(await listed(app, 'orsted', 'BÖB')).toEqual([1, 'Bob Ørsted'])
  expect(await listed(app, '.*')).toEqual([0])
  expect(await listed(app, '--suspended')).toEqual([1, 'Bob Ørsted'])
  expect(JSON.parse((await account(app, 'list', 'id-1', '--json')).stdout)).toEqual({
    accounts: [
      {
        id: 'id-1',
        name: 'Ada',
        email: 'ada@north.example',
        emailVerified: false,
        createdMs: Date.UTC(2026, 0, 1),
      },
    ],
    total: 1,
  })
  expect((await account(app, 'list', '--page', 'two')).stderr).toContain('whole number')
  expect(await account(app, 'list', '--limit', '1001')).toMatchObject(failure('from 1 to 1000'))
})

test('no name that a user chooses can break the list or the terminal', async () => {
  const app = await startApp()
  const [ada, bob] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  await ada.must('update-user', { name: `\u001b[2J\n\u202e${'x'.repeat(9000)}` })
  await bob.must('update-user', { name: { toString: 1 } })
  const { stdout } = await account(app, 'list', 'example')
  expect(stdout).toContain(`\\u001b[2J\\n\ufffd${'x'.repeat(23)}…  ada@`)
  expect(stdout).toContain('{"toString":1}')
  expect((await account(app, 'show', bob.id)).stdout).toContain('{"toString":1}')
})

test('--heaviest ranks the writers of the day, and show prints their use', async () => {
  const app = await startApp({}, { quota: { bytesPerDay: 3000 } })
  const [ada, bob, cy] = [
    await signUp(app, 'ada'),
    await signUp(app, 'bob'),
    await signUp(app, 'cy'),
  ]
  await signUp(app, 'reader')
  for (const user of [ada, cy, bob, bob, bob]) await user.write()
  expect(await bob.write()).toBe(429)
  await account(app, 'delete', cy.id)
  expect(await listed(app, '--heaviest')).toEqual([2, 'bob', 'ada'])
  expect(await listed(app, '--heaviest', 'ada@')).toEqual([1, 'ada'])
  const use = /3 writes of .+ of files, delayed by bytesPerDay/
  expect((await account(app, 'list', '--heaviest')).stdout).toMatch(use)
  expect((await account(app, 'show', bob.id)).stdout).toMatch(use)
  expect((await account(await startApp(), 'list', '--heaviest')).stderr).toContain('option quota')
})
