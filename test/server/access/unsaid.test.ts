import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

test.each(['secretFile', 'tokenFile'] as const)(
  'a secret mistakenly given as %s in place of its file name is never printed',
  async (option) => {
    const secret = 'd3adb33fd3adb33fd3adb33fd3adb33f'
    const thrown = await createServer({ memory: true, [option]: secret }).catch(
      (error: unknown) => error,
    )
    expect(thrown).toMatchObject({ code: 'SKERRY_OPTION_INVALID' })
    for (let error = thrown; error instanceof Error; error = error.cause) {
      expect(`${error.message} ${error.stack}`).not.toContain(secret)
    }
  },
)

test('readiness checks do not count towards the rate limit', async () => {
  const { url } = await runningNode({ maxRequestsPerMinute: 1 })
  for (let asked = 0; asked < 3; asked++) expect((await fetch(`${url}/readyz`)).status).toBe(200)
  expect((await fetch(`${url}/a`)).status).toBe(404)
  expect((await fetch(`${url}/a`)).status).toBe(429)
})

test('a caller with write but no read permission learns nothing from the tests of a JSON Patch', async () => {
  const token = 'writer-0123456789abcdef'
  const permissions = [{ verbs: ['write'], paths: ['users/*'] }]
  const tokenFile = `${await directory()}/tokens.json`
  await writeFile(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'writer', token, rights: permissions }] }),
  )
  const { url, state } = await runningNode({ tokenFile })
  await state.set('users/ada', { pin: 1234 })
  const send = async (path: string, type: string, method: string, body: unknown) => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': type }
    return (await fetch(`${url}/${path}`, { method, headers, body: JSON.stringify(body) })).status
  }
  const patch = (data: object[]) => [{ op: 'patch', path: 'users/ada', form: 'json-patch', data }]
  for (const value of [1234, 9999]) {
    const guess = [{ op: 'test', path: '/pin', value }]
    expect(await send('users/ada', 'application/json-patch+json', 'PATCH', guess)).toBe(403)
    expect(await send('_skerry/batch', 'application/json', 'POST', patch(guess))).toBe(403)
  }
  const change = [{ op: 'add', path: '/name', value: 'Ada' }]
  expect(await send('users/ada', 'application/json-patch+json', 'PATCH', change)).toBe(200)
  expect(await send('_skerry/batch', 'application/json', 'POST', patch(change))).toBe(200)
})
