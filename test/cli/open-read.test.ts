import { expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'

test('paths listed in --open-read are open for reading only', async () => {
  const { url, store } = await runningNode({ static: true, openRead: ['public/*'] })
  await store.write([{ path: 'public/1', decide: () => '{"id":9007199254740993}' }])
  expect(await (await fetch(`${url}/public/1`)).text()).toContain('{"id":9007199254740993}')
  expect((await fetch(`${url}/public/*`)).status).toBe(200)
  for (const method of ['POST', 'PATCH', 'DELETE']) {
    const answer = await fetch(`${url}/public/1`, {
      method,
      ...(method !== 'DELETE' && { body: '{}' }),
    })
    expect(answer.status).toBe(403)
  }
  expect((await fetch(`${url}/other`)).status).toBe(403)
})
