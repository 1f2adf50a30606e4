import { expect, test } from 'vitest'
import { directory } from '../server/directory.ts'
import { CappedNode, PATIENCE } from './node.ts'

/** Most turns take less than 50 ms on a quiet machine, and a few up to 100 ms. The rest is room for a slow one. */
const MAX_TURN_MS = 150

const many = (count: number, text: (at: number) => string) =>
  Array.from({ length: count }, (_, at) => text(at)).join()

/** Data at each of the limits: members, elements and bytes. */
const SHAPES = {
  members: () => `{${many(99_000, (at) => `"name${at}":"${'y'.repeat(80)}"`)},"list":[]}`,
  objects: () => `{"list":[${many(99_000, (at) => `{"own${at}":{}}`)}]}`,
  numbers: () => `{"list":[${many(499_000, (at) => `${at}.12345678901`)}]}`,
  escapes: () => `{"text":"${'\\u00e9\\"'.repeat(1_200_000)}","list":[]}`,
}

const FILTERS = { 'checked/*': { schema: { properties: { list: { uniqueItems: true } } } } }
const JSON_PATCH = 'application/json-patch+json'
const INSERTS = `[${many(100, (at) => `{"op":"add","path":"/list/${at}","value":1}`)}]`

test.each(Object.entries(SHAPES))(
  'data with the most %s is read, checked and patched in short turns',
  PATIENCE,
  async (shape, make) => {
    const node = await CappedNode.start({
      memory: false,
      data: await directory(),
      filters: FILTERS,
    })
    const data = make()
    const set = `{"op":"set","path":"a","data":${data}}`
    const delivery = `{"kind":"set","path":"b","stamp":${Date.now()}000000,"data":${data}}`
    const requests = {
      set: ['POST', 'a', data],
      get: ['GET', 'a'],
      schema: ['POST', 'checked/a', data],
      'small patch': ['PATCH', 'a', '{"n":1}'],
      'large patch': ['PATCH', 'a', data],
      'merge patch': ['PATCH', 'a', data, 'application/merge-patch+json'],
      'JSON Patch': ['PATCH', 'a', INSERTS, JSON_PATCH],
      batch: ['POST', '_skerry/batch', `[${set},{"op":"patch","path":"a","data":{"n":2}}]`],
    } satisfies Record<string, Parameters<CappedNode['send']>>
    for (const [way, [method, path, body, type]] of Object.entries(requests)) {
      expect((await node.send(method, path, body, type)).status, way).toBe(200)
      await node.assertShared(`${shape}: ${way}`, MAX_TURN_MS)
    }
    const failed = await node.send('PATCH', 'a', '[{"op":"test","path":"","value":{}}]', JSON_PATCH)
    expect(failed.code).toBe('PATCH_TEST_FAILED')
    await node.assertShared(`${shape}: failed test`, MAX_TURN_MS)
    for (const message of [
      set.replace('{', '{"id":1,'),
      `{"id":1,"op":"batch","data":[${set}]}`,
      `{"id":1,"op":"deliver","client":"${'a'.repeat(32)}","data":[${delivery}]}`,
    ]) {
      expect(await node.tell(message)).toMatch(/^1\n\{"result":(?!\[\{"error")/)
      await node.assertShared(`${shape}: socket ${message.slice(8, 22)}`, MAX_TURN_MS)
    }
  },
)

test('small patches that add up are spread over turns', PATIENCE, async () => {
  const node = await CappedNode.start()
  const data = `{${many(2500, (at) => `"m${at}":${at}`)}}`
  for (let at = 0; at < 200; at++) await node.send('POST', `box/${at}`, data)
  await node.longestTurn()
  const socket = await node.socket()
  let results = 0
  socket.on(
    'message',
    (answer: Buffer) => (results += answer.toString().split('"result"').length - 1),
  )
  for (const pathOf of [(at: number) => `box/${at}`, () => 'box/0']) {
    const texts = Array.from(
      { length: 100 },
      (_, at) => `{"id":${at + 1},"op":"patch","path":"${pathOf(at)}","data":${data}}`,
    )
    socket.send(`${texts.map(({ length }) => length).join(' ')}\n${texts.join('')}`)
  }
  await expect.poll(() => results, { timeout: 60_000 }).toBe(200)
  await node.assertShared('socket', MAX_TURN_MS)
  const answers = Array.from({ length: 200 }, () => node.send('PATCH', 'box/0', data))
  expect((await Promise.all(answers)).every(({ status }) => status === 200)).toBe(true)
  await node.assertShared('requests', MAX_TURN_MS)
})
