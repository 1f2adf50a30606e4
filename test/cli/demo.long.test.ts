import { readdirSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { run, scratchDir } from './command.ts'
import { isAlive, pidsOf } from './demo.ts'

// Three nodes have to start, and a busy machine takes its time.
vi.setConfig({ testTimeout: 180_000 })

test('demo --once shows three nodes converge, exits 0 and leaves nothing behind', async () => {
  const dir = scratchDir()
  const { code, stdout, stderr } = await run(['demo', '--once', '--port=0'], { TMPDIR: dir })
  expect(stderr).toBe('')
  expect(code).toBe(0)
  expect(stdout).toMatch(/entries +leader (\d+), north \1, south \1; expected \1\n/)
  expect(stdout).toMatch(/\nConverged: /)
  // Nothing but plain text where nobody looks at a terminal.
  expect(stdout).not.toMatch(/\x1b|\r/)
  expect(readdirSync(dir)).toEqual([])
  expect(pidsOf(stdout).filter(isAlive)).toEqual([])
})
