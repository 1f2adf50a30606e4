import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeStream, decodeText } from '../../src/runtime/decoding.ts'

/** Pieces that lie in the same place, one after the other. */
async function* inPieces(bytes: Uint8Array, length: number): AsyncGenerator<Uint8Array> {
  const room = Buffer.alloc(length)
  for (let at = 0; at < bytes.length; at += length) {
    const piece = bytes.subarray(at, at + length)
    room.set(piece)
    yield room.subarray(0, piece.length)
  }
}

async function decode(bytes: Uint8Array, length: number, encoding?: string): Promise<string> {
  let text = ''
  for await (const piece of decodeStream(inPieces(bytes, length), encoding)) text += piece
  expect(decodeText(bytes, encoding)).toBe(text)
  return text
}

test('text is read whole, wherever its letters are cut, with or without a mark', async () => {
  const letters = fc.string({
    unit: fc.constantFrom('a', '\n', 'é', '€', '𝄞', '\ufeff'),
    maxLength: 40,
  })
  const length = fc.integer({ min: 1, max: 9 })
  await fc.assert(
    fc.property(letters, length, async (text, pieceLength) => {
      const marked = Buffer.from(`\ufeff${text}`)
      expect(await decode(marked, pieceLength)).toBe(text)
      expect(await decode(Buffer.from(`a${text}`), pieceLength)).toBe(`a${text}`)
      expect(await decode(Buffer.from(`\ufeff${text}`, 'utf16le'), pieceLength, 'utf-16')).toBe(
        text,
      )
    }),
  )
})

test('Windows-1252 keeps its €', async () => {
  expect(await decode(Buffer.of(0x80, 0x93, 0xe9), 2, 'cp1252')).toBe('€“é')
})

test.each([
  ['a stray byte', Buffer.from('M\xc3\xbcller \xe9b', 'latin1')],
  ['a letter cut off at the end', Buffer.from('a€').subarray(0, -1)],
  ['UTF-16', Buffer.from('\ufeffsecret', 'utf16le')],
  ['UTF-16 without a mark', Buffer.from('secret', 'utf16le')],
])('%s is refused', async (_, bytes) => {
  expect(() => decodeText(bytes)).toThrow(/^it is not UTF-8 text/)
  await expect(decode(bytes, 3)).rejects.toThrow(/^it is not UTF-8 text/)
})
