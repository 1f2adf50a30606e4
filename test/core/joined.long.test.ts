import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Joining, MAX_JOINED, separated } from '../../src/core/protocol/joined.ts'

function messagesOf(texts: readonly string[]): string[] {
  const messages: string[] = []
  const joining = new Joining((message) => messages.push(message))
  for (const text of texts) joining.add(text)
  joining.flush()
  return messages
}

test('joined texts come apart again, whatever is in them', async () => {
  const text = fc
    .string({ unit: 'binary' })
    .map((data) => `{"data":${JSON.stringify(data)}}\n1 2\n`)
  const property = fc.property(fc.array(text), (texts) => {
    expect(messagesOf(texts).flatMap(separated)).toEqual(texts)
  })
  await fc.assert(property)
})

test('a text alone is sent as it is, and an answer or a request is no joined message', () => {
  expect(messagesOf(['17\n{}'])).toEqual(['17\n{}'])
  expect(separated('17\n{}')).toEqual(['17\n{}'])
  expect(separated('{\n"id":1}')).toEqual(['{\n"id":1}'])
})

test('messages have a bounded number of texts, and end early with a long one', () => {
  const texts = Array.from({ length: 2 * MAX_JOINED + 1 }, (_, n) => `${n}`)
  expect(messagesOf(texts)).toHaveLength(3)
  expect(messagesOf(['a', 'b'.repeat(100_000), 'c'])).toHaveLength(2)
  const lengths = Array.from({ length: MAX_JOINED + 1 }, () => 1).join(' ')
  expect(separated(`${lengths}\n`)).toEqual([`${lengths}\n`])
})
