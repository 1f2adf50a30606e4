import { skerryError } from '../../../core/errors.ts'
import { jsonElements } from '../../../core/json.ts'
import { MAX_LINE } from '../../answer.ts'
import { inputTooLarge, MAX_INPUT, NEWLINE } from '../../text.ts'
import { assertNoSqlEntries } from './printouts.ts'
import { streamFile } from './source.ts'

export interface Batch {
  readonly body: Uint8Array
  /** The number of the batch's first line in the file. `upTo` is that of its last line. */
  readonly from: number
  readonly upTo: number
}

/** Limit on the lines of one import request. Smaller batches slow an import, and larger ones delay other clients. */
const BATCH_LINES = 2000
const BATCH_BYTES = 1024 * 1024

const OBJECT = 0x7b

export async function* batchesOf(
  file: string,
  done: number,
  encoding?: string,
): AsyncGenerator<Batch> {
  const batcher = new Batcher(done)
  for await (const lines of entryLines(file, encoding)) yield* batcher.cut(lines)
  yield* batcher.end()
}

class Batcher {
  readonly #skipped: number
  #line = 0
  #parts: Uint8Array[] = []
  #bytes = 0
  #lines = 0
  #from = 0

  constructor(done: number) {
    this.#skipped = done
  }

  *cut(lines: Uint8Array): Generator<Batch> {
    let taken = 0
    for (let at = 0; at < lines.length;) {
      const end = lines.indexOf(NEWLINE, at) + 1 || lines.length
      this.#line++
      if (this.#line <= this.#skipped || isBlank(lines, at, end)) {
        this.#take(lines.subarray(taken, at))
        taken = end
      } else {
        if (this.#lines === BATCH_LINES || this.#bytes + end - taken > BATCH_BYTES) {
          this.#take(lines.subarray(taken, at))
          taken = at
          yield* this.end(this.#line - 1)
        }
        if (this.#lines++ === 0) this.#from = this.#line
      }
      at = end
    }
    this.#take(lines.subarray(taken))
  }

  *end(upTo = this.#line): Generator<Batch> {
    if (this.#lines > 0) yield { body: Buffer.concat(this.#parts), from: this.#from, upTo }
    this.#parts = []
    this.#bytes = 0
    this.#lines = 0
  }

  #take(lines: Uint8Array): void {
    if (lines.length === 0) return
    this.#parts.push(lines)
    this.#bytes += lines.length
  }
}

/** Reads a file of entries: NDJSON as `export` writes it, or an array as `list --json` prints it. */
async function* entryLines(file: string, encoding?: string): AsyncGenerator<Uint8Array> {
  let array: string | undefined
  let isFirst = true
  for await (const lines of wholeLines(file, encoding)) {
    if (isFirst) {
      const first = textIn(lines).trimStart()[0]
      if (first === undefined) {
        // Blank lines count too: messages name lines by their numbers in the file.
        yield lines
        continue
      }
      if (first === '[') array = ''
      else if (first !== '{') {
        const why =
          "it is not an entry from skerry export; for a table or records of your own add --into, such as 'users/*'"
        throw skerryError('FILE_INVALID', file, 1, why)
      }
      isFirst = false
    }
    if (array === undefined) yield lines
    else array += textIn(lines)
    if (array !== undefined && array.length > MAX_INPUT) throw inputTooLarge(file)
  }
  // JSON allows line breaks between tokens, but a request has one entry a line.
  if (array !== undefined) {
    const elements = await elementsOf(array, file)
    const entries = elements.map((entry) => entry.replace(/[\r\n]/g, ' '))
    assertNoSqlEntries(entries, file)
    yield Buffer.from(entries.join('\n'))
  }
}

/**
 * Splits a JSON array into element texts.
 * @throws SKERRY_FILE_INVALID with the line of the syntax error
 */
async function elementsOf(text: string, file: string): Promise<string[]> {
  try {
    return jsonElements(text)
  } catch (error) {
    const { assertWhole } = await import('./json.ts')
    assertWhole(text, file)
    throw error
  }
}

async function* wholeLines(file: string, encoding?: string): AsyncGenerator<Uint8Array> {
  let rest: Uint8Array[] = []
  let length = 0
  for await (const piece of streamFile(file, encoding)) {
    const end = piece.lastIndexOf(NEWLINE) + 1
    if (end > 0) {
      const lines = piece.subarray(0, end)
      yield rest.length === 0 ? lines : Buffer.concat([...rest, lines])
      rest = []
      length = 0
    }
    if (end < piece.length) rest.push(piece.subarray(end))
    length += piece.length - end
    if (length > MAX_LINE) throw skerryError('FILE_FAILED', file, 'one of its lines is too long')
  }
  yield Buffer.concat(rest)
}

function isBlank(lines: Uint8Array, from: number, to: number): boolean {
  return lines[from] !== OBJECT && textIn(lines.subarray(from, to)).trim() === ''
}

function textIn(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()
}
