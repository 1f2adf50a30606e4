import { expect, test } from 'vitest'
import { restoreFrom, SendingNode } from './continuous.ts'
import { HOUR_MS } from './scene.ts'

/** Restores a copy, and starts it with the same backup, a minute after `node` has last written. */
async function startCopy(node: SendingNode, flags: string[] = []): Promise<SendingNode> {
  const copy = new SendingNode(node.to)
  copy.data = (await restoreFrom(node.to, flags)).data
  copy.clock.skip(Number((node.clock.env.now() - copy.clock.env.now()) / 1_000_000n) + 60_000)
  return (await copy.start()).sent()
}

async function runStaging() {
  const production = await new SendingNode().start()
  await production.save('who', 'production')
  const staging = await startCopy(production)
  const stagedAt = await staging.save('who', 'staging')
  await staging.server.close()
  production.clock.skip(600_000)
  return { production, stagedAt }
}

async function findFirstRun({ to }: SendingNode): Promise<string> {
  const { stderr } = await restoreFrom(to)
  expect(stderr).toContain('SKERRY_BACKUP_RIVALS')
  return /000001-\w+-\w+/.exec(stderr)![0]
}

test('one write after a staging copy has begun keeps a restore from choosing that copy', async () => {
  const { production } = await runStaging()
  await production.save('order', 1)
  const restored = await restoreFrom(production.to, ['--run', await findFirstRun(production)])
  const entries = await (await restored.open()).state.list('*')
  expect(Object.fromEntries(entries.map(({ path, data }) => [path, data]))).toEqual({
    who: 'production',
    order: 1,
  })
})

test('an idle node that sees a staging copy keeps a restore from choosing that copy', async () => {
  const { production } = await runStaging()
  const { length } = production.segments
  await expect
    .poll(() => (production.clock.skip(HOUR_MS), production.segments.length))
    .toBeGreaterThan(length)
  const run = await findFirstRun(production)
  expect(await (await restoreFrom(production.to, ['--run', run])).read('who')).toBe('production')
})

test('a rejected run stays a rival of the restored node, and is no part of its past', async () => {
  const { production, stagedAt } = await runStaging()
  await production.save('order', 1)
  await production.server.close()
  const heir = await startCopy(production, ['--run', await findFirstRun(production)])
  expect(heir.findings()).toContain('which wrote 1 run: 000002-')
  const [run] = /000002-\w+-\w+/.exec(heir.bases.at(-1)!)!
  const earlier = await restoreFrom(heir.to, ['--run', run, '--at', stagedAt])
  expect(await earlier.read('who')).toBe('production')
})
