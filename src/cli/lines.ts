import { skerryError } from '../core/errors.ts'

/** The longest line that is read, in characters or bytes: far above the largest entry that a node takes. */
export const MAX_LINE = 256 * 1024 * 1024

/**
 * Splits streamed text into non-empty lines. Yields one array for each chunk, since a generator step costs more than
 * a line.
 */
export async function* linesOf(
  texts: AsyncIterable<string>,
  file: string,
): AsyncGenerator<string[]> {
  let rest: string[] = []
  let length = 0
  for await (const text of texts) {
    const lines = text.split('\n')
    const last = lines.pop()!
    if (lines.length > 0) {
      lines[0] = rest.join('') + lines[0]!
      rest = []
      length = 0
      yield lines.filter(hasText)
    }
    rest.push(last)
    length += last.length
    if (length > MAX_LINE) throw skerryError('FILE_FAILED', file, 'a line of it has no end')
  }
  yield [rest.join('')].filter(hasText)
}

function hasText(line: string): boolean {
  return line.trim() !== ''
}
