import { expect, test } from 'vitest'
import { connected } from '../client/connected.ts'
import { failure, runningNode } from './running.ts'

/** Realistic ids; the last ones would break JSON or addresses that are put together by hand. */
const IDS = [
  'mia@example.org',
  '2026-12-17T09:30:00+01:00',
  'user:42',
  'V1StGXR8_Z5jdHi6B-',
  'Zoë Müller',
  '東京',
  '🎈',
  '50%',
  '%2F',
  'a?b=c#d&e',
  'back\\slash',
  '"},{"path":"forged","data":"',
]

const addressOf = (url: string, id: string) => `${url}/people/${encodeURIComponent(id)}`

test('ids with any characters are written, read, listed, watched and deleted', async () => {
  const { url } = await runningNode()
  for (const id of IDS) {
    const answer = await fetch(addressOf(url, id), { method: 'POST', body: JSON.stringify(id) })
    expect(await answer.json()).toEqual({ index: id })
    expect(await (await fetch(addressOf(url, id))).json()).toMatchObject({ index: id, data: id })
  }
  const paths: string[] = []
  for (let next: string | undefined = `${url}/people/*?limit=5`; next !== undefined;) {
    const page = await fetch(next)
    paths.push(...((await page.json()) as { path: string }[]).map(({ path }) => path))
    const [, link] = /^<(.+)>; rel="next"$/.exec(page.headers.get('link') ?? '') ?? []
    next = link && new URL(link, page.url).href
  }
  expect(paths.reverse()).toEqual(IDS.map((id) => `people/${id}`))
  const keys = (await (await fetch(`${url}/?api=keys&limit=100`)).json()) as { keys: string[] }
  expect(keys.keys.toSorted()).toEqual(paths.toSorted())

  const client = connected(url)
  for (const id of IDS) {
    expect(await client.get(`people/${id}`)).toMatchObject({ index: id, data: id })
    expect(await client.set(`people/${id}`, 1)).toMatchObject({ index: id, path: `people/${id}` })
    await client.delete(`people/${id}`)
    expect((await fetch(addressOf(url, id))).status).toBe(404)
  }
})

test('ids with any characters go through a batch, the history, and an export into another node', async () => {
  const { url, state } = await runningNode({ history: { 'people/*': 3 } })
  const writes = IDS.map((id) => ({ op: 'set', path: `people/${id}`, data: id }))
  const batch = await fetch(`${url}/_skerry/batch`, {
    method: 'POST',
    body: JSON.stringify(writes),
  })
  expect(await batch.json()).toMatchObject(IDS.map((index) => ({ index })))
  for (const id of IDS) {
    const past = await fetch(`${url}/_skerry/history/people/${encodeURIComponent(id)}`)
    expect(await past.json()).toMatchObject({ path: `people/${id}`, versions: [{ data: id }] })
  }
  const other = await runningNode()
  const body = await (await fetch(`${url}/_skerry/export`)).text()
  expect((await fetch(`${other.url}/_skerry/import`, { method: 'POST', body })).status).toBe(200)
  expect(await other.state.list('people/*')).toEqual(await state.list('people/*'))
})

test('a path that no entry can have is refused', async () => {
  const { url } = await runningNode()
  for (const path of [
    'people/\0',
    'people/\n',
    'people/..',
    'people//a',
    'people/\ud83c',
    'people/a*',
  ]) {
    const body = JSON.stringify([{ op: 'set', path, data: 1 }])
    const answer = await fetch(`${url}/_skerry/batch`, { method: 'POST', body })
    expect(await failure(answer)).toEqual({ status: 400, code: 'SKERRY_PATH_INVALID' })
  }
})
