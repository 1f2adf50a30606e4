/** Measures full-text search beside MiniSearch, in processor time. Further arguments are numbers of articles. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Answers } from '../src/client/offline/replica/answers.ts'
import { Overlay } from '../src/client/offline/replica/overlay.ts'
import { Selector } from '../src/client/offline/replica/selector.ts'
import { EntryTable } from '../src/client/offline/replica/table.ts'
import { entryOf } from '../src/client/offline/replica/version.ts'
import { scopeOf } from '../src/state/rules/scope.ts'
import { targetOf } from '../src/core/query/target.ts'
import { invalidRange } from '../src/core/query/words.ts'
import { createServer } from '../src/index.ts'

const GLOB = 'articles/*'
const LIMIT = 20
const BATCH = 1000
const fields = ['name', 'notes']

const PEER_FOLDER = fileURLToPath(new URL('../node_modules/.cache/bench-search/', import.meta.url))
const flags = ['--prefix', PEER_FOLDER, '--ignore-scripts', '--no-audit', '--loglevel=error']
execFileSync('npm', ['install', ...flags, 'minisearch@7.2.0'])
const MiniSearch = createRequire(PEER_FOLDER)('minisearch') as new (options: object) => {
  addAll(documents: readonly object[]): void
  search(text: string, options: object): unknown[]
}

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

type Articles = ReturnType<typeof catalogueOf>
type Find = (text: string, typos: boolean) => unknown[] | Promise<unknown[]>

const sizes = process.argv.slice(3).map(Number)
for (const size of sizes.length > 0 ? sizes : [50_000, 500_000]) {
  const articles = catalogueOf(size)
  console.log(`${size} articles`)
  console.table({
    MiniSearch: await peer(articles),
    device: await device(articles),
    ...(await node(articles)),
  })
}

/** Makes articles with a number each, and nine of 20,000 made-up words, whose frequencies follow Zipf's law. */
function catalogueOf(size: number) {
  let seed = 1
  const random = () => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647
  const pick = (letters: string) => letters[Math.floor(random() * letters.length)]!
  const syllable = () => pick('bcdfghklmnprstvwz') + pick('aeiou') + pick('nrls    ').trim()
  const words = Array.from({ length: 20_000 }, (_, n) =>
    Array.from({ length: 2 + (n % 2) }, syllable).join(''),
  )
  const text = (length: number) =>
    Array.from({ length }, () => words[Math.floor(words.length ** random())]).join(' ')
  return Array.from({ length: size }, (_, n) => {
    return { id: `articles/${n}`, name: `${text(3)} ${100_000 + n}`, notes: text(6), shop: n % 100 }
  })
}

async function peer(articles: Articles) {
  const index = new MiniSearch({ fields })
  const built = await building(() => index.addAll(articles))
  const fuzzy = (word: string) => word.length >= 5 && 1
  const find: Find = (text, typos) =>
    index.search(text, { prefix: true, combineWith: 'AND', fuzzy: typos && fuzzy }).slice(0, LIMIT)
  return { ...(await typing(articles, find)), ...built }
}

async function device(articles: Articles) {
  const table = new EntryTable(Date.now)
  for (const { id: path, ...value } of articles)
    table.set(path, {
      path,
      data: JSON.stringify(value),
      created: 1n,
      updated: 0n,
      node: '',
      atMs: 0,
    })
  const answers = new Answers(table, new Overlay(table))
  const find: Find = (text, typos) => {
    const target = targetOf(GLOB, { search: { text, fields, typos }, limit: LIMIT })
    return answers.find(new Selector(target, table)).versions.map(entryOf)
  }
  // Parsing flattens the stored texts, which would otherwise change the memory during the build.
  for (const { data } of table.matching(GLOB)) JSON.parse(data!)
  const built = await building(() => find('first', false))
  return { ...(await typing(articles, find)), ...built }
}

async function node(articles: Articles) {
  const data = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const server = await createServer({
    data,
    textIndex: { [GLOB]: fields },
    index: { [GLOB]: ['shop'] },
  })
  try {
    for (let at = 0; at < articles.length; at += BATCH)
      await server.state.batch(
        articles.slice(at, at + BATCH).map(({ id, ...data }) => ({ op: 'set', path: id, data })),
      )
    const anyOf = [scopeOf({ where: { shop: 0 } }, invalidRange)]
    const finder =
      (more: object): Find =>
      (text, typos) =>
        server.state.text.list(GLOB, { search: { text, fields, typos }, limit: LIMIT, ...more })
    return {
      'node on SQLite': await typing(articles, finder({})),
      'the same, permitted 1 %': await typing(articles, finder({ anyOf })),
    }
  } finally {
    await server.close()
    rmSync(data, { recursive: true })
  }
}

/** Types the first two words of some names, letter by letter. */
async function typing(articles: Articles, find: Find) {
  const timesOf = async (first: number, count: number, typos: boolean) => {
    const times: number[] = []
    for (let n = first; n < first + count; n++) {
      const phrase = articles[100 * n]!.name.split(' ', 2).join(' ')
      for (let end = 1; end <= phrase.length; end++) {
        const startMs = processorMs()
        if ((await find(phrase.slice(0, end), typos)).length === 0)
          throw new Error(`missed ${phrase}`)
        times.push(processorMs() - startMs)
      }
    }
    return times.sort((a, b) => a - b)
  }
  const phrases = articles.length > 100_000 ? 3 : 12
  // Warms up with other phrases.
  await timesOf(phrases, phrases / 3, true)
  const [exact, lenient] = [await timesOf(0, phrases, false), await timesOf(0, phrases, true)]
  const at = (times: number[], share: number) =>
    +times[Math.floor(share * times.length)]!.toFixed(1)
  return {
    'p50, ms': at(exact, 0.5),
    'p95, ms': at(exact, 0.95),
    'p50 with typos, ms': at(lenient, 0.5),
  }
}

async function building(build: () => unknown) {
  const [bytes, startMs] = [heapBytes(), processorMs()]
  await build()
  return {
    'build, ms': Math.round(processorMs() - startMs),
    'index, MB': Math.round((heapBytes() - bytes) / 1e6),
  }
}

function heapBytes(): number {
  collectGarbage()
  collectGarbage()
  return process.memoryUsage().heapUsed
}

function processorMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}
