import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { connected } from '../client/connected.ts'
import { runningNode } from '../server/running.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

export const MARKERS = ['marker-of-the-path', 'marker-of-the-entry', 'marker-of-the-photo']
export const PATH = `visits/${MARKERS[0]}`
export const FILE = 'records.msgpack.gz.age'

export async function keyPair(generate = generateX25519Identity) {
  const secret = await generate()
  const file = `${scratchDir()}/backup.key`
  writeFileSync(file, `# a comment\r\n${secret}\r\n`)
  return { secret, file, recipient: await identityToRecipient(secret) }
}

export async function office() {
  const data = scratchDir()
  const node = await runningNode({ id: 'office', memory: false, data })
  const client = connected(node.url)
  const photo = await client.files.put(new Blob([MARKERS[2]!.repeat(50), randomBytes(200_000)]))
  await client.set(PATH, { text: MARKERS[1], photo })
  const backUp = async (recipients: string[], dir = scratchDir(), ...more: string[]) => {
    const flags = recipients.flatMap((recipient) => ['--encrypt-to', recipient])
    const result = await run(['backup', dir, '--url', node.url, ...flags, ...more])
    return { ...result, ...(JSON.parse(result.stdout || '{}') as { dir: string }) }
  }
  return { node, data, photo, backUp }
}
