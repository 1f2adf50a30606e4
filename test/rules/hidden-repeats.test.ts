import { expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'
import { tokenFileOf } from './caller.ts'

const JSON_TYPE = 'application/json'
const data = { carer: 'ada' }

test.for([
  ['set', 'POST', 'visits/1', JSON_TYPE, data],
  ['push', 'POST', 'visits/*', JSON_TYPE, data],
  ['patch', 'PATCH', 'visits/1', JSON_TYPE, { done: true }],
  ['addition', 'PATCH', 'visits/1', 'application/add+json', { hours: 1 }],
  ['batch', 'POST', '_skerry/batch', JSON_TYPE, [{ op: 'set', path: 'visits/1', data }]],
] as const)(
  'a repeated %s tells no version of a hidden entry',
  async ([, method, path, type, body]) => {
    const ada = [{ verbs: ['read', 'write'], paths: ['visits/*'], where: { carer: '{sub}' } }]
    const { url, state } = await runningNode({ tokenFile: await tokenFileOf({ ada }) })
    await state.set('visits/1', data)
    const headers = {
      authorization: 'Bearer ada-0123456789abcdef',
      'content-type': type,
      'idempotency-key': 'k',
    }
    const send = async () => {
      const answer = await fetch(`${url}/${path}`, { method, headers, body: JSON.stringify(body) })
      expect(answer.status).toBe(200)
      return [answer.headers.get('etag'), await answer.text()]
    }
    const change = async (patch: object) => {
      for (const each of await state.keys('visits/*')) await state.patch(each, patch)
    }
    expect(await send()).toEqual(await send())
    await change({ carer: 'bob' })
    const hidden = await send()
    await change({ note: 1 })
    expect(await send()).toEqual(hidden)
  },
)
