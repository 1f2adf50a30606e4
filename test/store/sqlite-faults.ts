import { onTestFinished } from 'vitest'
import type { Loss } from '../../src/store/engine.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import type { StoreEngine } from '../../src/store/store-engine.ts'
import { edit, flipAt } from '../faults/files.ts'

interface Opened {
  readonly engine: StoreEngine
  readonly damaged: string[]
  readonly losses: Loss[]
}

export async function opened(dir: string, reserve = false): Promise<Opened> {
  const engine = await openEngine(dir, { reserve })
  onTestFinished(() => engine.close())
  const damaged: string[] = []
  const losses: Loss[] = []
  engine.watchDamage!((key) => damaged.push(key))
  engine.watchLoss!((loss) => losses.push(loss))
  return { engine, damaged, losses }
}

export async function pathsIn(engine: StoreEngine): Promise<string[]> {
  const paths: string[] = []
  for await (const chunk of engine.walk({ by: 'path', pattern: '**' })) {
    for (const { entry } of chunk) paths.push(entry.path)
  }
  return paths
}

/** Turns a bit of the text, also where SQLite has left it behind. */
export async function flipAll(file: string, text: string): Promise<void> {
  await edit(file, (bytes) => {
    for (let at = bytes.indexOf(text); at !== -1; at = bytes.indexOf(text, at)) flipAt(bytes, at)
    return bytes
  })
}
