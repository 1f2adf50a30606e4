/** Measures the stored bytes and the load time of a text after made-up edits, beside plain Yjs. */
import * as Y from 'yjs'
import { Random } from '../src/sim/random.ts'
import { SkerryProvider } from '../src/yjs.ts'
import { median, printRatio } from './lib/figures.ts'
import { clientOf, startNode } from './lib/node.ts'

/** More frequent saves would only add versions that the next save overwrites. */
const EDITS_PER_SAVE = 20
const LOADS = 15
const LETTERS = 'etaoin shrdlu '

const node = await startNode()
const client = await clientOf(node)

async function write(path: string, edits: number): Promise<Y.Doc> {
  const provider = await new SkerryProvider(client, path, new Y.Doc()).whenSynced
  const [text, random] = [provider.doc.getText(), new Random(1)]
  for (let edit = 1, cursor = 0; edit <= edits; edit++) {
    if (random.chance(0.02)) cursor = random.below(text.length + 1)
    if (cursor > 0 && random.chance(0.1)) text.delete(--cursor, 1)
    else text.insert(cursor++, LETTERS[random.below(LETTERS.length)]!)
    if (edit % EDITS_PER_SAVE === 0) await provider.flush()
  }
  await provider.destroy()
  return provider.doc
}

async function measure(what: string, path: string, written: Y.Doc): Promise<void> {
  const plain = Y.encodeStateAsUpdateV2(written)
  const entries = await client.list(`${path}/*`)
  const bytes = entries.reduce(
    (sum, each) => sum + each.path.length + JSON.stringify(each.data).length,
    0,
  )
  const [ours, theirs] = [[] as number[], [] as number[]]
  for (let load = 0; load < LOADS; load++) {
    const start = performance.now()
    Y.applyUpdateV2(new Y.Doc(), plain)
    const between = performance.now()
    const provider = await new SkerryProvider(client, path, new Y.Doc()).whenSynced
    ours.push(performance.now() - between)
    theirs.push(between - start)
    if (provider.doc.getText().toJSON() !== written.getText().toJSON())
      throw new Error('the loaded text differs')
    await provider.destroy()
  }
  const peer = 'plain Yjs'
  printRatio(`${what}, ${entries.length} entries`, {
    ours: bytes / 1000,
    theirs: plain.length / 1000,
    peer,
    unit: 'kB',
  })
  printRatio(`${what}, a load from the node`, {
    ours: median(ours),
    theirs: median(theirs),
    peer,
    unit: 'ms',
  })
}

for (const edits of [10_000, 100_000]) {
  const path = `texts/${edits}`
  const before = process.cpuUsage()
  const doc = await write(path, edits)
  console.log(
    `${edits} edits: ${Math.round(process.cpuUsage(before).user / edits)} µs of the editor's processor time each`,
  )
  await measure(`${edits} edits`, path, doc)
  const provider = await new SkerryProvider(client, path, new Y.Doc()).whenSynced
  await provider.compact()
  await provider.destroy()
  await measure(`${edits} edits after compact()`, path, doc)
}
await client.close()
await node.stop()
