import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { FILE, project } from '../guides/guide.ts'
import { read } from '../repo/sources.ts'

test('the program of docs/coming-from/pantheon.md deals out keys, and again after a death', async () => {
  const [, name = '', body = ''] = [...read('docs/coming-from/pantheon.md').matchAll(FILE)][0]!
  const cwd = project()
  writeFileSync(join(cwd, name), body)
  const child = spawn(process.execPath, [name], { cwd })
  onTestFinished(() => void child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text: Buffer) => (output += text.toString()))
  }
  expect(await once(child, 'close'), output).toEqual([0, null])
  expect(output.match(/^node-[12] \[ 'feed-\d', 'feed-\d' \]$/gm)).toHaveLength(2)
  expect(output).toMatch(/^node-2 died \[( 'feed-\d',?){4} \]$/m)
})
