import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import type { Registry } from '../../src/cluster/registry/registry.ts'
import type { Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { runningNode } from '../server/running.ts'
import { PacedEnv } from './leases.ts'

interface Expected {
  readonly madeAtMs: number
  readonly checkpoints: Record<string, unknown>
  /** The highest epoch under which each job has run. */
  readonly epochs: Record<string, number>
}

/**
 * Unpacks the directories of the keepers `a`, `b` and `c` of the cluster `feeds`. After `c` had stopped with 8 job
 * keys, the others restarted twice, got 4 more keys, and saved new checkpoints for all 12.
 */
export function formerKeepers(commit: 'abd2df5e' | 'af1b43ed' = 'abd2df5e') {
  const parent = scratchDir()
  const archive = fileURLToPath(new URL(`../released/${commit}/keepers.tar.gz`, import.meta.url))
  execFileSync('tar', ['xzf', archive, '-C', parent])
  const dataOf = (id: string) => join(parent, 'keepers', id)
  const expected = JSON.parse(readFileSync(dataOf('expected.json'), 'utf8')) as Expected
  const env = new PacedEnv()
  env.now = () => BigInt(expected.madeAtMs + Math.floor(env.monotonicMs())) * 1_000_000n
  const resumed: Omit<Expected, 'madeAtMs'> = { checkpoints: {}, epochs: {} }

  /** Starts a node on the directory of a keeper. */
  function listen(
    id: string,
    registry?: string | Registry,
    name = 'feeds',
    port = 0,
  ): Promise<Server> {
    const cluster = { name, slots: 64, leaseMs: 400, ...(registry && { registry }) }
    return runningNode({ memory: false, data: dataOf(id), cluster, port }, env)
  }

  /** Also waits until the node has joined, and starts a worker that records how its jobs begin. */
  async function start(...given: Parameters<typeof listen>): Promise<Server> {
    const node = await listen(...given)
    await node.joined()
    await node.cluster.worker(node.id).run(async (key, { epoch, checkpoint }) => {
      resumed.epochs[key] = Math.min(epoch, resumed.epochs[key] ?? Infinity)
      resumed.checkpoints[key] = await checkpoint.get()
    })
    return node
  }

  function expectHigherEpochs(): void {
    expect(Math.min(...Object.values(resumed.epochs))).toBeGreaterThan(
      Math.max(...Object.values(expected.epochs)),
    )
  }

  async function expectAllResumed(): Promise<void> {
    await expect.poll(() => resumed.checkpoints).toEqual(expected.checkpoints)
    expectHigherEpochs()
  }

  return { dataOf, env, expected, resumed, listen, start, expectHigherEpochs, expectAllResumed }
}

/** Asks a node whether it has a newer copy of the registry, and whether the registry has lost job keys. */
export async function reportedLosses({ url }: Server): Promise<string[]> {
  const { stdout } = await run(['status', '--url', url])
  return ['has a newer copy', 'has lost data'].filter((phrase) => stdout.includes(phrase))
}
