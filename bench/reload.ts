/**
 * What does a phone's first read after a start cost? Each start is a new process on the same SQLite file, and prints
 * its processor time until the answer. Further arguments are numbers of entries.
 */
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { ask } from './lib/couchdb.ts'
import { median } from './lib/figures.ts'
import { startNode } from './lib/node.ts'
import { catalogueOf } from './till/catalogue.ts'

const BATCH = 1000
const STARTS = 5
const NOWHERE = 'http://127.0.0.1:1'
const PHONE = fileURLToPath(new URL('lib/phone.js', import.meta.url))

const READS = [
  { name: 'a page by name, offline', read: 'page', isOnline: false },
  { name: 'the same, online under a row-level permission', read: 'page', isOnline: true },
  { name: 'a count, which loads its glob', read: 'count', isOnline: false },
  { name: 'a text search', read: 'search', isOnline: false },
]

const sizes = process.argv.slice(3).map(Number)
for (const size of sizes.length > 0 ? sizes : [100_000]) await measure(size)

async function measure(size: number): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const paths = ['articles/*']
  const office = { name: 'office', token: randomUUID(), rights: [{ verbs: ['write'], paths }] }
  const rights = [{ verbs: ['read'], paths, where: { active: true } }]
  const phone = { name: 'phone', token: randomUUID(), rights }
  const tokenFile = join(dir, 'tokens.json')
  writeFileSync(tokenFile, JSON.stringify({ tokens: [office, phone] }), { mode: 0o600 })
  const node = await startNode('--token-file', tokenFile)
  const start = async (url: string, read: string) => {
    const args = [PHONE, url, phone.token, join(dir, 'phone.sqlite'), read]
    return Number((await promisify(execFile)(process.execPath, args)).stdout)
  }
  try {
    const headers = { authorization: `Bearer ${office.token}` }
    const server = { port: Number(new URL(node.url).port), headers }
    const writes = catalogueOf(size).map((data) => ({
      op: 'set',
      path: `articles/${data.id}`,
      data,
    }))
    for (let at = 0; at < size; at += BATCH)
      await ask(server, 'POST', '_skerry/batch', writes.slice(at, at + BATCH))
    await start(node.url, 'sync')
    const times = READS.map((): number[] => [])
    for (let round = 0; round < STARTS; round++)
      for (const [at, { read, isOnline }] of READS.entries())
        times[at]!.push(await start(isOnline ? node.url : NOWHERE, read))
    for (const [at, { name }] of READS.entries())
      console.log(`${size} entries, ${name}: ${Math.round(median(times[at]!))} ms`)
  } finally {
    await node.stop()
    rmSync(dir, { recursive: true })
  }
}
