import { expect, test } from 'vitest'
import { failure, runningNode } from '../../server/running.ts'

async function importing() {
  const { url } = await runningNode()
  const post = (place: string, ...paths: readonly string[]) => {
    const body = paths.map((path) => `{"path":"${path}","created":1,"updated":0,"data":1}`)
    const headers = { 'x-skerry-import': place }
    return fetch(`${url}/_skerry/import`, { method: 'POST', headers, body: body.join('\n') })
  }
  const paths = async () => {
    const lines = (await (await fetch(`${url}/_skerry/export`)).text()).trimEnd().split('\n')
    return lines.map((line) => (JSON.parse(line) as { path: string }).path)
  }
  return { post, paths }
}

const UNORDERED = { status: 409, code: 'SKERRY_IMPORT_UNORDERED' }

test('requests of an import are merged in their order, whichever comes first', async () => {
  const { post, paths } = await importing()
  const first = await post('a 0', 'a')
  expect(first.headers.get('x-skerry-import')).toBe('a 0')
  const answers = await Promise.all([post('a 2', 'c'), post('a 3', 'd'), post('a 1', 'b')])
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200])
  expect(await paths()).toEqual(['a', 'b', 'c', 'd'])
  expect(await failure(await post('a 2', 'e'))).toEqual(UNORDERED)
})

test('after a refused request nothing more of its import is merged, but earlier requests are', async () => {
  const { post, paths } = await importing()
  await post('a 0', 'a')
  const [, behind, , before] = await Promise.all([
    ...[post('a 4', 'e'), post('a 3', 'd'), post('a 2', 'c', 'c/*')],
    ...[post('a 1', 'b'), post('b 0', 'other')],
  ])
  expect(await failure(behind!)).toEqual(UNORDERED)
  expect(before!.status).toBe(200)
  expect(await paths()).toEqual(['a', 'b', 'other'])
})

test('a node accepts no request of an import whose beginning it does not know', async () => {
  const { post } = await importing()
  expect(await failure(await post('a 1', 'a'))).toEqual(UNORDERED)
  expect(await failure(await post('a', 'a'))).toMatchObject({ code: 'SKERRY_REQUEST_INVALID' })
})
