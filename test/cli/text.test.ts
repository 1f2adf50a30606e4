import fc from 'fast-check'
import { expect, test } from 'vitest'
import { decoded, utf8Of } from '../../src/cli/text.ts'

/** Pieces that lie in the same place, one after the other. */
async function* inPieces(bytes: Uint8Array, length: number): AsyncGenerator<Uint8Array> {
  const room = Buffer.alloc(length)
  for (let at = 0; at < bytes.length; at += length) {
    const piece = bytes.subarray(at, at + length)
    room.set(piece)
    yield room.subarray(0, piece.length)
  }
}

async function textOf(bytes: Uint8Array, length: number): Promise<string> {
  let text = ''
  const utf8: Uint8Array[] = []
  for await (const piece of decoded(inPieces(bytes, length))) text += piece
  for await (const piece of utf8Of(inPieces(bytes, length))) utf8.push(Uint8Array.from(piece))
  expect(Buffer.concat(utf8).toString()).toBe(text)
  return text
}

test('text is read whole, wherever its letters are cut, with or without a mark', async () => {
  const letters = fc.string({
    unit: fc.constantFrom('a', '\n', 'é', '€', '𝄞', '\ufeff'),
    maxLength: 40,
  })
  const length = fc.integer({ min: 2, max: 9 })
  await fc.assert(
    fc.asyncProperty(letters, length, async (text, pieceLength) => {
      const marked = Buffer.from(`\ufeff${text}`)
      expect(await textOf(marked, pieceLength + 1)).toBe(text)
      expect(await textOf(Buffer.from(`a${text}`), pieceLength)).toBe(`a${text}`)
      expect(await textOf(Buffer.from(`\ufeff${text}`, 'utf16le'), pieceLength)).toBe(text)
    }),
  )
})

test('bytes that are not valid text are refused with their line, also where a letter is cut off at the end', async () => {
  const bytes = (...parts: (string | number)[]): Buffer =>
    Buffer.concat(
      parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : Buffer.of(part))),
    )
  for (const length of [1, 2, 3, 5, 100]) {
    await expect(textOf(bytes('a\né\n', 0xe9, 'b\n'), length)).rejects.toThrow(/^line 3 /)
    await expect(textOf(bytes('a\n€', 0xe2, 0x82), length)).rejects.toThrow(/^line 2 /)
  }
})
