import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { BUILT, type ServedNode } from './node.ts'

/** Runs a command against a node; resolves to the seconds that it took. */
export async function runCommand(
  node: Pick<ServedNode, 'url'>,
  ...args: string[]
): Promise<number> {
  const start = performance.now()
  const child = spawn(process.execPath, [BUILT, ...args, '--url', node.url], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  let said = ''
  child.stderr.on('data', (text: Buffer) => (said += text.toString()))
  const [code] = (await once(child, 'close')) as [number | null]
  if (code !== 0) throw new Error(`skerry ${args.join(' ')}: ${said}`)
  return (performance.now() - start) / 1000
}
