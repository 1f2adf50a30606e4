import { skerryError } from '../../../core/errors.ts'
import { excerpt, naming } from '../../../core/errors/excerpt.ts'
import { fieldsIn, jsonKind } from '../../../core/json.ts'
import { lineFault, type Row } from './row.ts'

/** Some tools that export Firestore put all collections into this field. */
const WRAPPER = '__collections__'

interface DocumentOptions {
  readonly into: string
  readonly collections?: readonly string[] | undefined
}

/**
 * Finds the fields of a file's object that hold documents by their ids, as in Firestore's
 * `{ collection: { id: document } }`. One record with nested objects looks the same, so the user must name them.
 * @throws SKERRY_FILE_INVALID if the file can be read both ways, SKERRY_OPTION_INVALID
 */
export function findDocumentCollections(
  rows: readonly Row[],
  file: string,
  { into, collections }: DocumentOptions,
): Set<Row> {
  const fields = rows.filter(({ key, siblings }) => key !== undefined && siblings === undefined)
  if (collections?.join() === 'none') return new Set()
  const wrapper = fields.find(({ key }) => key === WRAPPER)
  if (wrapper !== undefined) {
    const why = `its collections lie inside '${WRAPPER}'; import the output of jq .${WRAPPER}`
    throw lineFault(file, wrapper.line, why)
  }
  if (collections !== undefined) return new Set(collections.map((name) => findNamed(fields, name)))
  // Beside the collections of a database, there may be single records. Records of one glob are all of one kind.
  if (into !== '*' && !fields.every(mayHoldDocuments)) return new Set()
  const unclear = fields.filter((row) => mayHoldDocuments(row) && listKinds(row).includes('object'))
  const [first] = unclear
  if (first === undefined) return new Set()
  const path = excerpt(into.slice(0, -1) + first.key!)
  const why =
    `it may be the one entry ${path}, or the collection ${path}/*; ` +
    `pass --collections none, or name the collections by it: ${naming(unclear.map(({ key }) => key!))}`
  throw lineFault(file, first.line, why)
}

function findNamed(fields: readonly Row[], name: string): Row {
  const row = fields.find(({ key }) => key === name)
  if (row !== undefined && mayHoldDocuments(row) && !listKinds(row).includes('null')) return row
  const why = 'the file has no field of that name that holds only records, by their ids'
  throw skerryError('OPTION_INVALID', '--collections', name, why)
}

/** An export may have null for a deleted document. */
function mayHoldDocuments(row: Row): boolean {
  return (
    jsonKind(row.data) === 'object' &&
    listKinds(row).every((kind) => kind === 'object' || kind === 'null')
  )
}

function listKinds({ data }: Row): string[] {
  return Array.from(fieldsIn(data).values(), (value) =>
    value === 'null' ? value : jsonKind(value),
  )
}
