import { writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import type { TestSpecification, Vitest } from 'vitest/node'
import { scratchDir } from '../cli/command.ts'
import SeedsFirst from './sequencer.ts'

test('in a fresh clone the longest file begins first, then those of seeds, then the largest', async () => {
  const sizes = new Map([
    ['a.test.ts', 10],
    ['b.seeds.test.ts', 1],
    ['c.test.ts', 20],
    ['d.test.ts', 5],
    ['device-starts.long.test.ts', 1],
  ])
  const root = scratchDir()
  for (const [name, size] of sizes) writeFileSync(join(root, name), ' '.repeat(size))
  const cache = { getTestSpecificationResult: () => undefined }
  const sequencer = new SeedsFirst({ cache, config: { root } } as unknown as Vitest)
  const project = { name: '', config: { isolate: true, sequence: { groupOrder: 0 } } }
  const files = [...sizes.keys()].map((name) => ({ project, moduleId: join(root, name) }))
  const sorted = await sequencer.sort(files as unknown as TestSpecification[])
  expect(sorted.map(({ moduleId }) => basename(moduleId))).toEqual([
    'device-starts.long.test.ts',
    'b.seeds.test.ts',
    'c.test.ts',
    'a.test.ts',
    'd.test.ts',
  ])
})
