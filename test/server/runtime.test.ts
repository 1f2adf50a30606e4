import { readdirSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'

test.each([
  ['Node.js 24.9.0', { node: '24.9.0' }],
  ['Bun', { bun: '1.4.0' }],
])('a node refuses %s, and leaves its directory empty', async (name, claimed) => {
  const { versions } = process
  onTestFinished(() => void Object.defineProperty(process, 'versions', { value: versions }))
  Object.defineProperty(process, 'versions', { value: { ...versions, ...claimed } })
  const data = scratchDir()
  await expect(async () => createServer({ data })).rejects.toMatchObject({
    code: 'SKERRY_RUNTIME_UNSUPPORTED',
    message: expect.stringContaining(`need Node.js 26 or newer, not ${name}`) as string,
  })
  expect(readdirSync(data)).toEqual([])
})
