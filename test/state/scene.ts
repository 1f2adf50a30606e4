import { onTestFinished, vi } from 'vitest'
import { newAsyncScope } from '../../src/server/machine/async-context.ts'
import type { HookFailure } from '../../src/state/hooks.ts'
import type { StateOptions } from '../../src/state/options.ts'
import { HistoryRetention } from '../../src/state/rules/history-retention.ts'
import { loadValidators, type Schema } from '../../src/state/rules/schema.ts'
import { State } from '../../src/state/state.ts'
import { ValueState } from '../../src/state/values.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Commit } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'

export interface SceneOptions extends Partial<StateOptions> {
  readonly env?: VirtualEnv
  /** The engine of an earlier scene, to restart on. */
  readonly engine?: MemoryEngine
  /** The number of earlier versions to keep of each path. */
  readonly versions?: number
  /** Adds options that need the store. */
  readonly attach?: (store: LocalStore, env: VirtualEnv) => Partial<StateOptions>
}

await loadValidators()

/** A state in simulated time, whose store deletes more than two entries by a range delete. */
export async function scene(options: SceneOptions = {}) {
  const { env = new VirtualEnv(), engine = new MemoryEngine(), versions = 0, attach } = options
  Object.assign(env, { newAsyncScope })
  const hookFailed = vi.fn<(failure: HookFailure) => void>()
  const history = new HistoryRetention({ '**': versions }, {})
  const store = await LocalStore.open(engine, env, { nodeId: 'own', deletesPerStep: 2, history })
  const watch = vi.spyOn(store, 'watch')
  const state = new State({ store, env, hookFailed, ...options, ...attach?.(store, env) })
  onTestFinished(() => state.close())
  const values = new ValueState(state, (path, error) => hookFailed({ hook: 'watch', path, error }))
  const pass = (ms = 0, stepMs = ms) => passTime(env, ms, stepMs)
  return {
    ...{ env, engine, store, state, values, hookFailed, pass },
    /** Writes `a/0` and further entries in one commit, each with its number as `n`. */
    fill: async (count: number) => {
      const paths = Array.from({ length: count }, (_, n) => `a/${n}`)
      await store.write(paths.map((path, n) => ({ path, decide: () => `{"n":${n}}` })))
      await pass()
    },
    /** Merges a version from a peer. */
    take: (path: string, created: bigint, data = '1') =>
      store.merge([{ path, created, updated: 0n, origin: 'peer', data }], { peer: 'peer' }),
    paths: async () => (await store.list('**')).entries.map(({ path }) => path),
    /** Announces a commit as a shared store or a damaged disk does. */
    announce: async (commit: Partial<Commit>) => {
      for (const [listener] of watch.mock.calls)
        listener({ changes: [], seq: store.seq, ...commit })
      await pass()
    },
  }
}

export const code = (name: string) => ({ code: `SKERRY_${name}` })

export const pathsOf = (entries: readonly { path: string }[]) => entries.map(({ path }) => path)

/** Resolves to `ok`, or to the code of the error without its prefix. */
export async function outcomeOf(act: () => unknown): Promise<string> {
  try {
    await act()
    return 'ok'
  } catch (error) {
    return (error as { code?: string }).code?.replace('SKERRY_', '') ?? String(error)
  }
}

/** Describes the first way in which JSON text violates a schema; undefined if it fits. */
export function findFault(schema: Schema, text: string): string | undefined {
  try {
    schema.check('a', text)
    return undefined
  } catch (error) {
    return (error as Error).message.split('its schema: ')[1]
  }
}
