import { format, resolveConfig } from 'prettier'
import { readFileSync, writeFileSync } from 'node:fs'
import { cpus, totalmem } from 'node:os'
import { fileURLToPath } from 'node:url'
import { isReached, judged, type Row } from './row.ts'

const HEAD = ['question', 'entries', 'ours', 'beside', 'ratio']

/** The rows of one section. */
export interface Section {
  readonly name: string
  readonly rows: readonly Row[]
  /** A table of Markdown, for people and for the manual. */
  readonly table: string
}

export function sectionsOf(all: readonly Row[]): Section[] {
  return [...new Set(all.map(({ section }) => section))].map((name) => {
    const rows = all.filter(({ section }) => section === name)
    const table = name === undefined ? [HEAD, ...rows.map(cellsOf)] : comparisonOf(rows)
    return { name: name ?? 'table', rows, table: markdownOf(table) }
  })
}

/** Lays out rows that all have the same peers, with a column for each. */
function comparisonOf(rows: readonly Row[]): string[][] {
  const names = rows[0]!.peers!.map(({ name }) => name)
  const lines = rows.map((row) => [
    `${row.question}, ${row.unit}`,
    ...[row.ours, ...row.peers!.map(({ value }) => value)].map(figure),
    ...(names.length > 0 ? [Number.isFinite(judged(row)) ? judged(row).toFixed(2) : ''] : []),
  ])
  return [
    ['', 'Skerry', ...names, ...names.slice(0, 1).map((name) => `ratio to ${name}`)],
    ...lines,
  ]
}

function markdownOf(table: readonly (readonly string[])[]): string {
  const widths = table[0]!.map((_, at) => Math.max(...table.map((cells) => cells[at]!.length)))
  const lines = table.map((cells) => cells.map((cell, at) => cell.padEnd(widths[at]!)).join(' | '))
  const rule = widths.map((width) => '-'.repeat(width)).join(' | ')
  return [lines[0]!, rule, ...lines.slice(1)].map((line) => `| ${line} |`).join('\n')
}

function cellsOf(row: Row): string[] {
  const { question, entries, ours, unit, peers = [], bare, ratiosOnly } = row
  const others = bare === undefined ? peers : [...peers, bare]
  const beside = others
    .map(({ name, value }) => (ratiosOnly ? name : `${name}: ${figure(value)}`))
    .join('; ')
  const ratios = others.map(({ value }) => (ours / value).toFixed(2)).join('; ')
  return [
    question,
    entries?.toLocaleString('en') ?? '',
    ratiosOnly ? '' : `${figure(ours)} ${unit}`,
    ...[beside, ratios],
  ]
}

/** A row as programs read it. */
export function rowJson(row: Row): object {
  return { ...row, judged: judged(row), reached: isReached(row) }
}

/** The machine that it ran on. */
export function machine(): string {
  const [cpu] = cpus()
  const memory = Math.round(totalmem() / 2 ** 30)
  return `${cpus().length} × ${cpu!.model.trim()}, ${memory} GiB of memory, Node ${process.version}`
}

function figure(value: number): string {
  if (Number.isNaN(value)) return ''
  return value >= 100 || value === 0 ? Math.round(value).toLocaleString('en') : value.toPrecision(3)
}

/** Puts a section into the manual, between the two comments of its name. */
export async function writeSection({ name, table }: Section, footnote: string): Promise<void> {
  const file = fileURLToPath(new URL('../../docs/performance.md', import.meta.url))
  const [begin, end] = [`<!-- ${name} -->`, `<!-- end of ${name} -->`]
  const [before, after] = readFileSync(file, 'utf8').split(new RegExp(`${begin}[^]*${end}`))
  const placed = [before, begin, '\n\n', table, '\n\n', footnote, '\n\n', end, after].join('')
  const options = await resolveConfig(file)
  writeFileSync(file, await format(placed, { ...options, filepath: file }))
}
