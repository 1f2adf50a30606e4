import { messageOf, skerryError } from '../../../../core/errors.ts'
import { type TableLine, lineFault } from '../row.ts'
import { Archive } from './archive.ts'
import { builtInFormat } from './formats.ts'
import { isTrue, linesOf, runText, type Workbook } from './sheet.ts'

interface Sheet {
  readonly name: string
  readonly part: string
  readonly isVisible: boolean
}

/**
 * Reads a sheet of an Excel workbook, with each cell as it is shown.
 * @param name the sheet; by default the only visible one that is not empty
 * @throws SKERRY_FILE_INVALID if the file is not a workbook, SKERRY_OPTION_INVALID if the sheet is ambiguous
 */
export async function sheetLines(
  bytes: Buffer,
  file: string,
  name: string | undefined,
): Promise<TableLine[]> {
  const unreadable = (error: unknown): never => {
    throw lineFault(
      file,
      1,
      `it is not a valid .xlsx workbook; save it as CSV (${messageOf(error)})`,
    )
  }
  const { workbook, sheets } = await open(bytes).catch(unreadable)
  const wanted = sheets.filter((sheet) =>
    name === undefined ? sheet.isVisible : sheet.name === name,
  )
  const tables: TableLine[][] = []
  for (const { part } of wanted) {
    const lines = await linesOf(part, workbook).catch(unreadable)
    if (lines.length > 0) tables.push(lines)
    if (tables.length > 1) break
  }
  if (tables.length === 1) return tables[0]!
  if (tables.length === 0 && wanted.length === sheets.length) {
    throw lineFault(file, 1, 'the file is empty')
  }
  const names = sheets.map((sheet) => sheet.name).join(', ')
  throw skerryError(
    'OPTION_INVALID',
    '--sheet',
    name ?? 'left out',
    `name one that holds a table, of ${names}`,
  )
}

async function open(bytes: Buffer): Promise<{ workbook: Workbook; sheets: Sheet[] }> {
  const archive = await Archive.open(bytes)
  const main = (await archive.relationships('')).find(({ type }) => type === 'officeDocument')
  if (main === undefined) throw new Error('it has no main part')
  const related = await archive.relationships(main.part)
  const sheets: Sheet[] = []
  let [isFrom1904, asksToCalculate] = [false, false]
  await archive.visit(main.part, ({ name, attributes }) => {
    if (name === 'workbookPr') isFrom1904 ||= isTrue(attributes['date1904'])
    if (name === 'calcPr') asksToCalculate = isTrue(attributes['fullCalcOnLoad'])
    const target = related.find(({ id }) => id === attributes['id'])
    if (name !== 'sheet' || target?.type !== 'worksheet') return
    const isVisible = (attributes['state'] ?? 'visible') === 'visible'
    sheets.push({ name: attributes['name'] ?? '', part: target.part, isVisible })
  })
  if (sheets.length === 0) throw new Error('it has no sheet with cells')
  // Some writers refer to a part that they leave out because no cell needs it.
  const partOf = (type: string) =>
    related.find((each) => each.type === type && archive.has(each.part))?.part
  const texts = await sharedTexts(archive, partOf('sharedStrings'))
  const formats = await formatCodes(archive, partOf('styles'))
  return { workbook: { archive, texts, formats, isFrom1904, asksToCalculate }, sheets }
}

async function sharedTexts(archive: Archive, part: string | undefined): Promise<string[]> {
  if (part === undefined) return []
  const texts: string[] = []
  const runs: string[] = []
  await archive.visit(part, (element) => {
    if (element.name === 't') runs.push(runText(element))
    if (element.name === 'si') texts.push(runs.splice(0).join(''))
  })
  return texts
}

async function formatCodes(archive: Archive, part: string | undefined): Promise<string[]> {
  if (part === undefined) return []
  const codes = new Map<number, string | undefined>()
  const ids: number[] = []
  await archive.visit(part, ({ parent, attributes: { numFmtId = 0, formatCode } }) => {
    if (parent?.name === 'numFmts') codes.set(Number(numFmtId), formatCode)
    if (parent?.name === 'cellXfs') ids.push(Number(numFmtId))
  })
  return ids.map((id) => codes.get(id) ?? builtInFormat(id))
}
