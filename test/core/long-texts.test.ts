import * as fc from 'fast-check'
import type { FastifyReply } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { scanData, scanJson } from '../../src/core/json-scan.ts'
import { isSameInOrder, stringEnd } from '../../src/core/json.ts'
import { createServer } from '../../src/index.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { paced } from '../../src/server/http/ending.ts'
import { sendText } from '../../src/server/rest/compression.ts'

const TEXT = `"€${'x'.repeat(1_000_000)}"`

/** Generates texts with random `units` around the length from which the scanner skips by regular expression. */
const textsOf = (...units: string[]) =>
  fc
    .tuple(fc.nat(60), fc.string({ unit: fc.constantFrom(...units), minLength: 20 }))
    .map(([length, tail]) => `${'x'.repeat(length)}${tail}`.repeat(2))

test('a long piece of a streamed answer is sent over several turns', async () => {
  const text = `x${'😀é'.repeat(1_000_000)}`
  const [bytes, turns] = [[] as Buffer[], new Set<unknown>()]
  for await (const piece of paced(['[', text, ']'], 'end')) {
    bytes.push(Buffer.from(piece))
    turns.add(turnEnd())
  }
  expect(Buffer.concat(bytes).toString() === `[${text}]end`).toBe(true)
  expect(turns.size).toBeGreaterThan(5)
})

test('a long answer is not encoded for a caller that has gone', async () => {
  const node = await createServer({ port: 0, memory: true })
  onTestFinished(() => node.close())
  const sent = vi.fn()
  const answer = (_request: unknown, reply: FastifyReply) => {
    reply.raw.destroy()
    void sendText(Object.assign(reply, { send: sent }), TEXT)
  }
  node.use({ name: 'gone', routes: (app) => void app.get('/_gone', answer) })
  await node.listen()
  const headers = { 'accept-encoding': 'identity' }
  await expect(fetch(`${node.url}/_gone`, { headers })).rejects.toThrow('fetch failed')
  await expect.poll(() => sent.mock.calls.map(([body]) => (body as string).length)).toEqual([0])
})

test('a long string is checked as JSON.parse does', async () => {
  const strings = textsOf('x', '😀', '\\\\', '\\"', '\\n', '\\u00e9', '\\ud83d\\ude00', ']')
  const check = fc.property(strings, fc.constantFrom('\n', '\\u0g', '\\x', '"'), (text, fault) => {
    for (const json of [`"${text}"`, `["${text}",{"a":"${text}"}]`]) {
      scanData(json)
    }
    for (const json of [`"${text}`, `"${text}${fault}"`, `["${text}"1]`])
      expect(() => scanData(json)).toThrow('unexpected')
  })
  await fc.assert(check, { numRuns: 300 })
})

test('a string ends where it should, however many escapes it has', async () => {
  const units = fc.constantFrom('x', '\\\\', '\\"', '\\"'.repeat(1023), '\\n'.repeat(3000))
  const check = fc.property(fc.string({ unit: units }), (text) => {
    expect(stringEnd(`["${text}","a"]`, 1)).toBe(text.length + 3)
    for (const cut of [`"${text}`, `"${text}\\`]) expect(stringEnd(cut, 0)).toBe(cut.length)
  })
  await fc.assert(check, { numRuns: 500 })
})

test('each level of a deep value must end with its own kind of bracket', async () => {
  const levels = fc.array(fc.boolean(), { minLength: 1, maxLength: 200, size: 'max' })
  const check = fc.property(levels, fc.nat(), (areObjects, pick) => {
    const open = areObjects.map((isObject) => (isObject ? '{"a":[],"b":' : '[{},')).join('')
    const closers = areObjects.map((isObject) => (isObject ? '}' : ']')).reverse()
    scanJson(`${open}1${closers.join('')}`)
    const at = pick % closers.length
    closers[at] = closers[at] === '}' ? ']' : '}'
    expect(() => scanJson(`${open}1${closers.join('')}`)).toThrow('unexpected')
  })
  await fc.assert(check)
})

test('texts with an equal start are compared by value', async () => {
  const part = fc.constantFrom(
    '1',
    '1.0',
    '10',
    ' 1',
    '"a, b"',
    '"a,b"',
    '"\\", "',
    '"\\","',
    '"\\\\"',
    '[]',
  )
  const check = fc.property(
    fc.nat(20),
    fc.array(part, { maxLength: 3 }),
    part,
    part,
    (length, both, first, second) => {
      const head = `"${'x'.repeat(length)}"`
      const a = `[${[head, ...both, first].join()}] `
      const b = `[${[head, ...both, second].join()}] `
      const isEqual = JSON.stringify(JSON.parse(a)) === JSON.stringify(JSON.parse(b))
      expect(isSameInOrder(a, b)).toBe(isEqual)
    },
  )
  await fc.assert(check, { numRuns: 300 })
})
