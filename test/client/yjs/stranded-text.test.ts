import { expect, test } from 'vitest'
import * as Y from 'yjs'
import type { RefusedWrite } from '../../../src/client.ts'
import { encode } from '../../../src/client/yjs/format.ts'
import { readRefusedText, readStrandedText } from '../../../src/yjs.ts'

/** Types each text at the end of the one before, and returns the updates. */
function typeTexts(...texts: string[]): Uint8Array[] {
  const doc = new Y.Doc()
  const updates: Uint8Array[] = []
  doc.on('updateV2', (update) => updates.push(update))
  const body = doc.getText('body')
  for (const text of texts) body.insert(body.length, text)
  return updates
}

const refuse = (data: unknown) => ({ write: { kind: 'set', data } }) as RefusedWrite

test('an edit is readable without the text that it builds on', () => {
  const [, late] = typeTexts('Pump 3', ' leaks')
  const doc = new Y.Doc()
  Y.applyUpdateV2(doc, late!)
  expect(doc.getText('body').toJSON()).toBe('')
  expect(readStrandedText(doc, 'body')).toBe(' leaks')
})

test('refused edits give their text, and other writes are ignored', () => {
  const [first, second] = typeTexts('Pump 3', ' leaks').map((update, n) =>
    refuse(encode({ update, n, sealed: false })),
  )
  expect(readRefusedText([second!, refuse({ title: 'Pump' }), first!], 'body')).toBe('Pump 3 leaks')
  expect(readRefusedText([second!], 'body')).toBe(' leaks')
})
