/** The length from which a text is at least a quarter of any request, so a copy would free little. */
export const MAX_DETACHED = 4 * 1024 * 1024

/** Copies a text that will be kept. A substring of 13 or more characters keeps its whole source in V8's heap. */
export function detached(text: string): string {
  return text.length < 13 || text.length >= MAX_DETACHED ? text : [text[0], text.slice(1)].join('')
}

/** Cuts a text into pieces of about `size`. Keeps surrogate pairs whole, so each piece can be encoded alone. */
export function* piecesOf(text: string, size: number): Generator<string, void> {
  for (let from = 0, to; from < text.length; from = to) {
    to = from + size + Number(text.codePointAt(from + size - 1)! > 0xffff)
    yield text.slice(from, to)
  }
}

/** Counts the bytes of a text in UTF-8. */
export function utf8Length(text: string): number {
  let bytes = text.length
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at)
    // Each half of a surrogate pair stands for two of its four bytes.
    const isSurrogate = unit >= 0xd800 && unit <= 0xdfff
    if (unit >= 0x80) bytes += unit < 0x800 || isSurrogate ? 1 : 2
  }
  return bytes
}
