import { skerryError } from '../../core/errors.ts'
import { jsonMembers } from '../../core/json.ts'
import { NEWLINE } from '../text.ts'
import { tableLines } from '../../core/csv/lines.ts'
import { lastWriteOf } from './import/row.ts'

/** Limit on the entries of a table. They wait in memory, since the header depends on all of them. */
const MAX_BYTES = 256 * 1024 * 1024

const PIECE_CHARACTERS = 64 * 1024

/**
 * Converts the NDJSON of an export to a table with a column for each field, ordered by path.
 * @throws SKERRY_FILE_FAILED beyond the limits
 */
export async function* tablePieces(
  ndjson: AsyncIterable<Uint8Array>,
  file: string,
  delimiter: string,
  hasTimes: boolean,
): AsyncGenerator<Uint8Array> {
  const { entries, stamps } = await entriesIn(ndjson, file)
  const shown = hasTimes ? stamps : undefined
  let piece = ''
  for (const line of tableLines(entries, shown, delimiter, (limit) => tooLarge(file, limit))) {
    piece += line
    if (piece.length < PIECE_CHARACTERS) continue
    yield Buffer.from(piece)
    piece = ''
  }
  yield Buffer.from(piece)
}

async function entriesIn(
  ndjson: AsyncIterable<Uint8Array>,
  file: string,
): Promise<{ entries: Map<string, string>; stamps: Map<string, bigint> }> {
  const pieces: Uint8Array[] = []
  let length = 0
  for await (const piece of ndjson) {
    length += piece.length
    if (length > MAX_BYTES) throw tooLarge(file, `${MAX_BYTES} bytes of entries`)
    pieces.push(piece)
  }
  const bytes = Buffer.concat(pieces)
  const [entries, timestamps] = [new Map<string, string>(), new Map<string, bigint>()]
  for (let at = 0; at < length;) {
    const end = bytes.indexOf(NEWLINE, at) + 1 || length
    const entry = jsonMembers(bytes.toString('utf8', at, end))
    const path = JSON.parse(entry.get('path')!) as string
    entries.set(path, entry.get('data')!)
    timestamps.set(path, lastWriteOf(entry) ?? 0n)
    at = end
  }
  return { entries: new Map([...entries].sort(([a], [b]) => (a < b ? -1 : 1))), stamps: timestamps }
}

function tooLarge(file: string, limit: string): Error {
  const why = `a table has at most ${limit}; choose entries by --key, or export to .ndjson`
  return skerryError('FILE_FAILED', file, why)
}
