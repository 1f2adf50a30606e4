import { once } from 'node:events'
import { createWriteStream } from 'node:fs'

/** A list that is short enough to be watched: a tenth of all entries. */
export const LIST = { glob: 'l/*', share: 0.1 }

/** The part that one glob deletes: four tenths of all entries. */
export const GROUP = { glob: 'g/*', share: 0.4 }

const NS_PER_MS = 1_000_000n
const LINES = 10_000
const DIGITS = 8

/** Writes a file as `skerry export` does, in the order of paths, with data of about 190 characters. */
export async function writeDataSet(file: string, entries: number): Promise<void> {
  // Or the disk would still be writing it while the first questions are asked.
  const target = createWriteStream(file, { flush: true })
  const begin = BigInt(Date.now() - entries) * NS_PER_MS
  for (let from = 0; from < entries; from += LINES) {
    const lines: string[] = []
    for (let n = from; n < Math.min(from + LINES, entries); n++) {
      const time = begin + BigInt(n) * NS_PER_MS
      const data = { n, name: `entry ${n}`, text: words(n) }
      const times = `"created":${time},"updated":${time}`
      lines.push(
        `{"path":"${groupOf(n / entries)}/${`${n}`.padStart(DIGITS, '0')}",${times},"origin":"","data":${JSON.stringify(data)}}\n`,
      )
    }
    if (!target.write(lines.join(''))) await once(target, 'drain')
  }
  target.end()
  await once(target, 'close')
}

/** The path of an entry of {@link GROUP}. */
export function groupPath(n: number): string {
  return `g/${`${n}`.padStart(DIGITS, '0')}`
}

/** The group of the entry at that place of the file; 0 is its beginning and 1 its end. */
function groupOf(place: number): string {
  if (place < GROUP.share) return 'g'
  return place < GROUP.share + LIST.share ? 'l' : 'r'
}

/** Text that compresses about as well as records do. */
function words(n: number): string {
  let text = ''
  for (let seed = n + 1; text.length < 150;) {
    seed = (seed * 48_271) % 2_147_483_647
    text += `${WORDS[seed % WORDS.length]!} ${seed % 1000} `
  }
  return text
}

const WORDS = ['harbour', 'berth', 'tide', 'pilot', 'cargo', 'north', 'closed', 'open', 'vessel']
