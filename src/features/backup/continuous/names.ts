import { type Env, randomId } from '../../../core/env.ts'
import { formatTime } from '../../../core/fleet/format.ts'

// The names of a bucket's objects. They are stored, so they never change. Times are Unix milliseconds.
//
//   runs/RUN/run.json                    the header
//   runs/RUN/base-NUMBER-TIME.PART       a base, which began before the segment NUMBER
//   runs/RUN/base-NUMBER-TIME.files      the files that the node had then, or should have had
//   runs/RUN/base-NUMBER-TIME.json       its manifest, which comes last
//   runs/RUN/log/NUMBER-TIME             a segment, with the time of its last commit
//   files/ALIAS-TIME.PART                a file, with the time at which it was sent
//   EARLIER-BACKUPS-MISSING.txt          the alarm of a node that has not found its last run
//
// A PART is a number. That of the last part ends in `.last`.

export const RUNS = 'runs/'
export const FILES = 'files/'
export const NOTICE_FILE = 'EARLIER-BACKUPS-MISSING.txt'

const RUN_ID = /^(\d{6,})-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(\d{3})Z-[0-9a-f]{8}$/

export interface Segment {
  readonly name: string
  readonly number: number
  readonly lastCommitMs: number
}

const pad = (number: number) => String(number).padStart(10, '0')

/** Makes the id of a run. It sorts after those of its ancestors, whatever the clock says. */
export function createRunId(env: Env, ancestors: readonly string[], startMs: number): string {
  const generation = ancestors.reduce((most, id) => Math.max(most, parseInt(id)), 0) + 1
  const time = formatTime(startMs).replace(/[-:.]/g, '')
  return `${String(generation).padStart(6, '0')}-${time}-${randomId(env).slice(0, 8)}`
}

export function parseRunFolder(folder: string): { id: string; startMs: number } | undefined {
  const id = folder.slice(RUNS.length, -1)
  if (!RUN_ID.test(id)) return undefined
  // oxlint-disable-next-line no-restricted-globals -- it reads no clock
  return { id, startMs: Date.parse(id.replace(RUN_ID, '$2-$3-$4T$5:$6:$7.$8Z')) }
}

export const nameRunFolder = (run: string) => `${RUNS}${run}/`
export const nameHeader = (run: string) => `${nameRunFolder(run)}run.json`
export const nameLogFolder = (run: string) => `${nameRunFolder(run)}log/`

/** Returns the text that sorts just before the name of a segment. */
export const nameSegmentPrefix = (run: string, number: number) => nameLogFolder(run) + pad(number)

export function nameSegment(run: string, number: number, lastCommitMs: number): string {
  return `${nameSegmentPrefix(run, number)}-${lastCommitMs}`
}

export function parseSegment(name: string): Segment | undefined {
  const [, number, time] = /\/(\d{10})-(\d+)$/.exec(name) ?? []
  return time ? { name, number: Number(number), lastCommitMs: Number(time) } : undefined
}

export function nameBase(run: string, from: number, startMs: number): string {
  return `${nameRunFolder(run)}base-${pad(from)}-${startMs}`
}

export const nameManifest = (base: string) => `${base}.json`
export const nameFileList = (base: string) => `${base}.files`
export const nameFile = (alias: string, sentMs: number) => `${FILES}${alias}-${sentMs}`

export function parseFile(name: string): { alias: string; sentMs: number } | undefined {
  const [, alias, time] = /^files\/([0-9a-f]{32})-(\d+)$/.exec(name) ?? []
  return alias ? { alias, sentMs: Number(time) } : undefined
}

export function namePart(whole: string, number: number, isLast: boolean): string {
  return `${whole}.${pad(number)}${isLast ? '.last' : ''}`
}

/** Groups objects by the base or file to which they belong. */
export function groupObjects(names: readonly string[]): Map<string, string[]> {
  const groups = new Map<string, string[]>()
  for (const name of names) {
    const whole = name.split('.', 1)[0]!
    const objects = groups.get(whole) ?? []
    objects.push(name)
    groups.set(whole, objects)
  }
  return groups
}

/** Picks the parts from the sorted objects of a base or a file; undefined unless all are there. */
export function selectParts(whole: string, objects: readonly string[]): string[] | undefined {
  const parts = objects.filter((name) => /\.\d+(\.last)?$/.test(name))
  const isInPlace = (name: string, at: number) =>
    name === namePart(whole, at, at === parts.length - 1)
  return parts.length > 0 && parts.every(isInPlace) ? parts : undefined
}
