import { excerpt } from '../../../core/errors/excerpt.ts'
import { elementsIn, jsonKind, fieldsIn } from '../../../core/json.ts'
import { isReserved, pathFault } from '../../../core/path.ts'
import type { ExportedVersion } from '../../../core/csv/headings.ts'
import { contentsOf, type ReadOptions } from './contents.ts'
import { SCIENTIFIC } from './damage.ts'
import { findDocumentCollections } from './documents.ts'
import { collectionsIn, elementRows, fieldRows, jsonRows, mongoId } from './json.ts'
import { lineFault, type Row } from './row.ts'

export interface PathRecord {
  readonly line: number
  /** The path to import the record to, or a glob such as `users/*` to store it under a generated id. */
  readonly path: string
  readonly data: string
  /** The fields that an update leaves alone: those of empty cells, and the id, which only finds the entry. */
  readonly silent?: readonly string[] | undefined
  readonly isTableRow?: boolean
  /** Present if it was exported from this path. */
  readonly exported?: ExportedVersion | undefined
}

export interface RecordOptions extends ReadOptions {
  /** The destination of the imported records: a glob whose only `*` is the last segment, such as `users/*`. */
  readonly into: string
  /** The name of the field that holds each record's id. Default: `id`, for records that have that field. */
  readonly id?: string | undefined
  /** True patches the fields that differ. Default: each record replaces its entry. */
  readonly update?: true | undefined
}

/** Leading and trailing blanks and invisible characters, as left by copying from a web page. */
const ENDS = /^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu

/**
 * Reads the records of a user's own file, each with its path.
 * @throws SKERRY_FILE_INVALID naming the first line that can't be imported
 */
export async function pathRecords(
  bytes: Buffer,
  file: string,
  options: RecordOptions,
): Promise<PathRecord[]> {
  const assigner = new PathAssigner(file, options)
  const text = await contentsOf(bytes, file, options)
  if (typeof text !== 'string') return assigner.all(text)
  const collections = options.into === '*' ? collectionsIn(text, file) : undefined
  const rows = collections ?? jsonRows(text, file, options.id)
  const ofDocuments = findDocumentCollections(rows, file, options)
  if (collections === undefined && ofDocuments.size === 0) return assigner.all(rows)
  return rows.flatMap((row) => {
    const { line, data } = row
    const path = assigner.pathOf(line, options.into, row.key!)
    if (ofDocuments.has(row)) return assigner.all(fieldRows(data, line, file), `${path}/*`)
    if (!isCollection(data)) return [{ line, path, data }]
    return assigner.all(elementRows(data, line, file), `${path}/*`)
  })
}

/** True for an array of objects, which json-server treats as a collection. */
function isCollection(data: string): boolean {
  return jsonKind(data) === 'array' && elementsIn(data).every(isRecord)
}

function isRecord(data: string): boolean {
  return jsonKind(data) === 'object'
}

class PathAssigner {
  readonly #file: string
  readonly #options: RecordOptions
  readonly #lines = new Map<string, number>()

  constructor(file: string, options: RecordOptions) {
    this.#file = file
    this.#options = options
  }

  all(rows: readonly Row[], into = this.#options.into): PathRecord[] {
    if (this.#options.id === undefined) this.#assertOneGlob(rows)
    return rows.map((row) => {
      const id = this.#idOf(row)
      const path = id === undefined ? into : this.#claim(row.line, this.pathOf(row.line, into, id))
      const { line, data, key, empty, stamp, checksums } = row
      const isTableRow = empty !== undefined
      const exported = row.siblings === into && id === key ? { stamp, checksums } : undefined
      if (!this.#options.update) return { line, path, data, isTableRow, exported }
      if (isTableRow && SCIENTIFIC.test(id ?? ''))
        throw lineFault(
          this.#file,
          line,
          `a spreadsheet has rounded the id '${excerpt(id!)}'; open that column as text`,
        )
      const { id: field = key === undefined ? 'id' : undefined } = this.#options
      const ids = isRecord(data)
        ? [...fieldsIn(data).keys()].filter((name) => name.toLowerCase() === field?.toLowerCase())
        : []
      return {
        line,
        path,
        data,
        silent: [...ids, ...(empty ?? [])],
        isTableRow,
        exported,
      }
    })
  }

  pathOf(line: number, into: string, id: string): string {
    const path = into.replace(/\*$/, () => id)
    const fault = id.includes('/') ? 'it has a /' : pathFault(path)
    const why = fault ?? (isReserved(path) ? 'that name is reserved' : undefined)
    if (why === undefined) return path
    throw lineFault(this.#file, line, `${why}, so the id '${excerpt(id)}' can't be used in a path`)
  }

  /** Refuses an export of several globs, since `--into` would mix their entries. */
  #assertOneGlob(rows: readonly Row[]): void {
    const first = rows.find(({ siblings }) => siblings !== undefined)?.siblings
    const other = rows.find(({ siblings = first }) => siblings !== first)
    if (other === undefined) return
    const advice = 'export each glob by --key, or import an .ndjson of all without --into'
    const why = `--into would mix ${first} and ${other.siblings}; ${advice}`
    throw lineFault(this.#file, other.line, why)
  }

  /** Refuses a duplicate path, since one of the two records would be lost. */
  #claim(line: number, path: string): string {
    const other = this.#lines.get(path)
    if (other !== undefined) {
      throw lineFault(this.#file, line, `'${excerpt(path)}' is already the path of line ${other}`)
    }
    this.#lines.set(path, line)
    return path
  }

  #idOf({ line, data, key }: Row): string | undefined {
    const { id: field } = this.#options
    if (field === undefined && key !== undefined) return key
    const name = field ?? 'id'
    const value = isRecord(data) ? fieldOf(fieldsIn(data), name) : undefined
    const id = value?.startsWith('"') ? (JSON.parse(value) as string).replace(ENDS, '') : undefined
    if (value === undefined || value === 'null' || id === '') {
      if (field === undefined) return undefined
      throw lineFault(this.#file, line, `it has no '${name}' to use as its id`)
    }
    if (id !== undefined) return id
    if (jsonKind(value) === 'number') return value
    const wrapped = mongoId(value)
    if (wrapped !== undefined) return wrapped
    throw lineFault(
      this.#file,
      line,
      `its '${name}' is neither text nor a number; name another --id`,
    )
  }
}

/** Finds a field by its exact name, or else by a unique case-insensitive match, such as `ID`. */
function fieldOf(fields: ReadonlyMap<string, string>, name: string): string | undefined {
  const exact = fields.get(name)
  if (exact !== undefined) return exact
  const alike = [...fields.keys()].filter((key) => key.toLowerCase() === name.toLowerCase())
  return alike.length === 1 ? fields.get(alike[0]!) : undefined
}
