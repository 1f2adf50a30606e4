import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createCluster } from '../../src/cluster.ts'
import { resolveServerCluster } from '../../src/cluster/server/options.ts'
import { clusterOptions } from '../../src/cluster/server/table.ts'
import { createServer } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'

const ADDRESSES = ['http://127.0.0.1:1', 'http://:sesame@127.0.0.1:2', 'http://127.0.0.1:3']
const LIST = ADDRESSES.join()
const REPEATED = ADDRESSES.flatMap((url) => ['--registry', url])
const SERVE = ['serve', '--memory', '--port', '0']
const STEP = 'nodes no longer keep a registry together'

test.each([[LIST], [ADDRESSES.join(', ')], [ADDRESSES as never]])(
  'a program that gives the registry %j gets the upgrade step',
  async (registry) => {
    expect(() => createCluster({ registry })).toThrow(STEP)
    await expect(createServer({ memory: true, cluster: { registry } })).rejects.toThrow(STEP)
  },
)

function configWith(options: object): string[] {
  const file = join(scratchDir(), 'config.json')
  writeFileSync(file, JSON.stringify(options))
  return [...SERVE, '--config', file]
}

test.each<[string, () => ReturnType<typeof run>]>([
  ['a flag', () => run([...SERVE, '--registry', LIST])],
  ['a repeated flag', () => run([...SERVE, ...REPEATED])],
  ['the variable', () => run(SERVE, { SKERRY_REGISTRY: LIST })],
  ['a config file', () => run(configWith({ registry: ADDRESSES }))],
  ['the cluster of a config file', () => run(configWith({ cluster: { registry: LIST } }))],
  ['a flag of a cluster command', () => run(['cluster', 'members', '--registry', LIST])],
  ['a repeated flag of a cluster command', () => run(['cluster', 'members', ...REPEATED])],
])('a list of registries in %s fails with the upgrade step', async (_, command) => {
  const { code, stdout, stderr } = await command()
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining(STEP)])
  expect(stdout + stderr).not.toContain('sesame')
})

test.each([
  'redis+sentinel://a:26379,b:26379/main',
  'rediss+cluster://a:6379,b:6379',
  'redis://:pass,word@a:6379',
  'postgres://a:5432,b:5432/skerry',
])('%s is one registry', (registry) => {
  expect(clusterOptions.registry.kind.read('registry', registry)).toBe(registry)
  expect(resolveServerCluster({ registry }, 'id').registry).toBe(registry)
})
