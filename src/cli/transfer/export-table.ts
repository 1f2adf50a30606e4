import { skerryError } from '../../core/errors.ts'
import { jsonMembers } from '../../core/json.ts'
import { NEWLINE } from '../text.ts'
import { tableLines } from '../../core/table/lines.ts'

/** Limit on the entries of a table. They wait in memory, since the header depends on all of them. */
const MAX_BYTES = 256 * 1024 * 1024

const PIECE_CHARACTERS = 64 * 1024

/**
 * Converts the NDJSON of an export to a table with a column for each member, ordered by path.
 * @throws SKERRY_FILE_FAILED beyond the limits
 */
export async function* tablePieces(
  ndjson: AsyncIterable<Uint8Array>,
  file: string,
  delimiter: string,
): AsyncGenerator<Uint8Array> {
  const entries = await dataByPath(ndjson, file)
  let piece = ''
  for (const line of tableLines(entries, delimiter, (limit) => tooLarge(file, limit))) {
    piece += line
    if (piece.length < PIECE_CHARACTERS) continue
    yield Buffer.from(piece)
    piece = ''
  }
  yield Buffer.from(piece)
}

async function dataByPath(
  ndjson: AsyncIterable<Uint8Array>,
  file: string,
): Promise<Map<string, string>> {
  const pieces: Uint8Array[] = []
  let length = 0
  for await (const piece of ndjson) {
    length += piece.length
    if (length > MAX_BYTES) throw tooLarge(file, `${MAX_BYTES} bytes of entries`)
    pieces.push(piece)
  }
  const bytes = Buffer.concat(pieces)
  const entries = new Map<string, string>()
  for (let at = 0; at < length;) {
    const end = bytes.indexOf(NEWLINE, at) + 1 || length
    const entry = jsonMembers(bytes.toString('utf8', at, end))
    entries.set(JSON.parse(entry.get('path')!) as string, entry.get('data')!)
    at = end
  }
  return new Map([...entries].sort(([a], [b]) => (a < b ? -1 : 1)))
}

function tooLarge(file: string, limit: string): Error {
  const why = `a table has at most ${limit}; choose entries by --key, or export to .ndjson`
  return skerryError('FILE_FAILED', file, why)
}
