import { once } from 'node:events'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { runThrough } from '../../src/core/backlog.ts'
import { scanJson } from '../../src/core/json-scan.ts'
import { valueEnd } from '../../src/core/json.ts'
import { fieldsOf, fieldJson } from '../../src/core/query/fields.ts'
import { keyOf } from '../../src/core/query/key.ts'
import { fieldOf } from '../../src/core/query/field-name.ts'
import { comparingEntries, ListContents } from '../../src/state/live/contents.ts'
import { RelayQueues } from '../../src/state/live/crowd.ts'
import { View } from '../../src/state/live/view.ts'
import { Timeline } from '../../src/state/reads/timeline.ts'
import { printLike } from '../../src/state/rules/exact.ts'
import { version } from '../store/suite/scene.ts'
import { runningNode } from '../server/running.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { members } from '../budget/node.ts'

const WIDE = members(20_000)

function isAccepted(check: () => unknown): boolean {
  try {
    check()
    return true
  } catch {
    return false
  }
}

test('long strings, numbers and blanks are accepted or refused as by JSON.parse', async () => {
  const piece = fc.constantFrom(
    ...['x'.repeat(40), '1'.repeat(40), ' '.repeat(40), '\\n'.repeat(1100)],
    ...['"', '\\', '\\"', '\\u00e9', '\\u00g9', '\\x', '\n', 'é😀', ']', '[', ',', '.', 'e'],
    ...['1,', '01,', '-0.5,', '1.,', '"a",', '"a":1,', '{"a":1,', '"a":1}'],
  )
  const texts = fc.tuple(fc.constantFrom('"', ''), fc.array(piece, { maxLength: 5 }))
  await fc.assert(
    fc.property(texts, ([quote, pieces]) => {
      const text = `[${quote}${pieces.join('')}${quote}]`
      const isJson = isAccepted(() => JSON.parse(text))
      expect(isAccepted(() => scanJson(text))).toBe(isJson)
      if (isJson) expect(valueEnd(`${text},[]`, 0)).toBe(text.length)
    }),
    { numRuns: 300 },
  )
})

test('a field is found in long data as in short data', async () => {
  const name = fc.constantFrom('a', 'ba', '\\u0061', 'b', '\\/', '\\u00e9', '\\"')
  const field = fc.tuple(name, fc.constantFrom('1', '2', '"a"', '{"a":3}', '{"b":{"a":4}}'))
  const path = fc.constantFrom(['a'], ['b', 'a'], [''], ['/'], ['é'], ['"'])
  const check = fc.property(fc.array(field, { maxLength: 4 }), path, (all, names) => {
    const text = `{${all.map(([one, value]) => `"${one}":${value}`).join()}}`
    expect(fieldJson(text + ' '.repeat(40_000), names)).toBe(fieldJson(text, names))
  })
  await fc.assert(check, { numRuns: 300 })
})

test('fields that are read together have the values that a parser finds, also with repeated names', async () => {
  const { object } = fc.letrec<{ object: string; value: string }>((tie) => ({
    value: fc.oneof({ maxDepth: 3 }, fc.constantFrom('1', '2', '"a"', '[{"a":3}]'), tie('object')),
    object: fc
      .array(fc.tuple(fc.constantFrom('a', 'b', '\\u0061', 'a.b'), tie('value')), { maxLength: 4 })
      .map((all) => `{ ${all.map(([name, value]) => `"${name}" : ${value} `).join()}}`),
  }))
  const fieldNames = fc.subarray(['a', 'b', 'a.a', 'a.b', 'b.a', 'a.b.a', 'a.a.b'])
  const check = fc.property(object, fieldNames, (data, all) => {
    const fields = fieldsOf({ path: 'a', data })
    expect(all.map((field) => fields(field, all))).toEqual(
      all.map((field) => keyOf(fieldOf(JSON.parse(data), field))),
    )
  })
  await fc.assert(check, { numRuns: 300 })
})

test('long writes keep their order, lose no patch, and meet their schema', async () => {
  const filters = { 'box/*': { schema: { properties: { n0: { type: 'number' } } } } }
  const { url, state } = await runningNode({ filters })
  const socket = new WebSocket(`${url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.terminate())
  await once(socket, 'message')
  let answers = 0
  socket.on('message', () => answers++)
  for (const request of [
    `"op":"set","path":"box/a","data":${WIDE}`,
    '"op":"patch","path":"box/a","data":{"m0":2}',
    `"op":"batch","data":[{"op":"set","path":"box/b","data":${WIDE}}]`,
    '"op":"set","path":"box/b","data":"last"',
  ]) {
    socket.send(`{"id":1,${request}}`)
  }
  await expect.poll(() => answers).toBe(4)
  expect((await state.get('box/b'))?.data).toBe('last')
  const patch = async (body: string) =>
    (await fetch(`${url}/box/a`, { method: 'PATCH', body })).status
  await Promise.all([
    ...[0, 1, 2].map((n) => patch(`{"n${n}":${n}}`)),
    ...[3, 4].map((n) => state.patch('box/a', { [`n${n}`]: n })),
  ])
  expect(await patch('{"n0":"text"}')).toBe(400)
  const patched = { m0: 2, n0: 0, n1: 1, n2: 2, n3: 3, n4: 4 }
  expect((await state.get('box/a'))?.data).toMatchObject(patched)
})

test('a filter’s result is printed as JSON.stringify prints it', async () => {
  const long = `"${'x'.repeat(40_000)}"`
  const odd = { withDate: true, withBoxedValues: true, withSparseArray: true, withMap: true }
  await fc.assert(
    fc.property(fc.array(fc.anything({ ...odd, withNullPrototype: true })), (value) => {
      expect(printLike(long, value)).toBe(JSON.stringify(value))
    }),
  )
  const cycle: unknown[] = []
  cycle.push(cycle)
  expect(() => printLike(long, cycle)).toThrow(TypeError)
})

test('long data keeps the same original text as short data', async () => {
  const scalar = fc.constantFrom('1', '1.0', '12345678901234567891', '"\\u00e9"', '1e999', 'null')
  const { json } = fc.letrec<{ json: string }>((tie) => {
    const field = fc.tuple(fc.constantFrom('a', 'b', '2', '1'), tie('json'))
    const objects = fc.array(field, { maxLength: 3 })
    return {
      json: fc.oneof(
        { maxDepth: 3 },
        scalar,
        fc.array(tie('json'), { maxLength: 3 }).map((all) => `[ ${all.join()}]`),
        objects.map((all) => `{ ${all.map(([name, value]) => `"${name}":${value}`).join()}}`),
      ),
    }
  })
  const filters = fc.constantFrom<(value: object) => unknown>(
    (value) => value,
    (value) => Object.assign(value, { 1: 7 }),
    (value) => Object.fromEntries(Object.entries(value).reverse()),
    (value) => Object.fromEntries(Object.entries(value).slice(0, -1)),
    (value) => Object.values<unknown>({ ...value }).slice(0, -1),
  )
  const check = fc.property(json, filters, (text, filter) => {
    const restated = (data: string) => printLike(data, filter(Object(JSON.parse(text)) as object))
    const blanks = ' '.repeat(40_000)
    expect(restated(text.replace(' ', blanks)).replace(blanks, ' ')).toBe(restated(text))
  })
  await fc.assert(check, { numRuns: 300 })
})

test('a filter gets long data once, and unchanged numbers keep their digits', async () => {
  const paths: string[] = []
  const write = (path: string, data: object) => ({ ...data, calls: paths.push(path) })
  const { url, state } = await runningNode({ filters: { 'box/*': { write } } })
  const body = WIDE.replace('{', '{"exact":[12345678901234567891],')
  await fetch(`${url}/box/a`, { method: 'POST', body })
  await fetch(`${url}/box/*`, { method: 'POST', body })
  await fetch(`${url}/box/a`, { method: 'PATCH', body: '{"m0":1}' })
  const [pushed, patched] = await state.text.list('box/*')
  expect(paths).toEqual(['box/a', pushed!.path, 'box/a'])
  expect(pushed!.data === body.replace(/\}$/, ',"calls":2}')).toBe(true)
  expect(patched!.data === body.replace(/\}$/, ',"calls":3}')).toBe(true)
})

test('a merging patch is refused beyond the size and width that one step can merge', async () => {
  const { text } = (await runningNode()).state
  const refusal = { code: 'SKERRY_DATA_TOO_COMPLEX' }
  await text.set('long', `{"text":"${'x'.repeat(4 * 1024 * 1024)}"}`)
  await expect(text.patch('long', '{"n":1}', { form: 'add' })).rejects.toMatchObject(refusal)
  await text.set('counted', '{}')
  await text.patch('counted', '{"n":1}', { form: 'add' })
  const removals = text.patch('counted', WIDE.replaceAll(':1', ':null'), { form: 'merge-patch' })
  await expect(removals).rejects.toMatchObject(refusal)
})

test('a view applies the changes made during its load in steps', () => {
  const view = new View(
    { pattern: 'a/*', name: 'a/*', query: undefined },
    new HurriedEnv(),
    () => '1',
    new RelayQueues(new HurriedEnv()),
  )
  const entries = Array.from({ length: 5000 }, (_, at) => version(`a/${at}`, at, '1'))
  runThrough(view.change(1, new Map(entries.map((entry) => [entry.path, entry]))))
  const contents = new ListContents(new Timeline([]))
  expect([...view.fill(0, contents, undefined)]).toHaveLength(5)
  expect(entries.filter(({ path }) => contents.get(path))).toHaveLength(5000)
})

test('the short entries of a commit are compared in steps, and replaced whole beyond 40,000 differences', () => {
  const entries = (value: number) =>
    Array.from({ length: 1000 }, (_, at) => {
      return version(`a/${at}`, at, members(100).replaceAll(':1', `:${value}`))
    })
  const contents = new ListContents(new Timeline(entries(1)))
  const changes = new Map(entries(2).map((entry) => [entry.path, entry]))
  expect([...comparingEntries(contents, changes)].length).toBe(400)
  const compared = runThrough(comparingEntries(contents, changes))
  expect([compared?.size, contents.apply(changes, compared).at(-1)]).toEqual([
    400,
    `{"op":"replace","path":"/0/data","value":${changes.get('a/999')!.data}}`,
  ])
})
