import { expect, test } from 'vitest'
import { atOnce } from '../../src/core/turns.ts'
import { MAX_PATH_LENGTH } from '../../src/core/path.ts'
import { commitAsked } from '../../src/state/writes/commitment.ts'
import { resolveOptions } from '../../src/assembly/options.ts'
import { applyMergePatch, mergeData } from '../../src/state/writes/merge.ts'
import { applyOperations } from '../../src/state/writes/operations.ts'
import { rulesOf } from '../../src/state/rules/rule.ts'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { ManualEnv } from './manual-env.ts'

async function opened(): Promise<State> {
  const env = new ManualEnv()
  return new State({ store: await LocalStore.open(new MemoryEngine(), env), env })
}

function nested(levels: number): string {
  return `${'{"a":'.repeat(levels)}1${'}'.repeat(levels)}`
}

function patch(count: number, operation: object): string {
  return JSON.stringify(Array.from({ length: count }, () => operation))
}

function patterns<T>(count: number, value: T): Record<string, T> {
  return Object.fromEntries(Array.from({ length: count }, (_, n) => [`p${n}`, value]))
}

/** A bound: its name, its value, an operation of a given size, and the error above the bound. */
const bounds: readonly [string, number, (size: number) => unknown, string][] = [
  [
    'writes of a batch',
    1000,
    async (size) => {
      const write = { op: 'set', path: 'a', data: '1' } as const
      return (await opened()).performAll(Array.from({ length: size }, () => write))
    },
    'BATCH_TOO_LARGE',
  ],
  [
    'characters of a glob that is pushed to',
    MAX_PATH_LENGTH - 24 + 1,
    async (size) => (await opened()).push(`${'a'.repeat(size - 2)}/*`, '1'),
    'PATH_INVALID',
  ],
  [
    'operations of a JSON Patch',
    1000,
    (size) => atOnce(applyOperations('{}', patch(size, { op: 'test', path: '', value: {} }), 9)),
    'PATCH_INVALID',
  ],
  [
    'names in the pointer of an operation',
    64,
    (size) =>
      atOnce(applyOperations(nested(size), patch(1, { op: 'remove', path: '/a'.repeat(size) }), 9)),
    'PATCH_INVALID',
  ],
  [
    'characters that a JSON Patch copies',
    100,
    (size) => {
      const data = JSON.stringify({ a: 'x'.repeat(size - 2) })
      return atOnce(applyOperations(data, patch(1, { op: 'copy', from: '/a', path: '/b' }), 100))
    },
    'DATA_TOO_LARGE',
  ],
  [
    'levels of a merge patch',
    64,
    (size) => atOnce(applyMergePatch('{}', nested(size))),
    'PATCH_INVALID',
  ],
  [
    'levels of a merge',
    64,
    (size) => atOnce(mergeData(nested(size), nested(size))),
    'PATCH_INVALID',
  ],
  ['filters', 1024, (size) => rulesOf(patterns(size, { ttlMs: 1 })), 'OPTION_INVALID'],
  [
    'milliseconds that an entry stays',
    100 * 366 * 86_400_000,
    (size) => rulesOf({ a: { ttlMs: size } }),
    'OPTION_INVALID',
  ],
  [
    'paths with a history',
    1024,
    (size) => resolveOptions({ history: patterns(size, 1) }),
    'OPTION_INVALID',
  ],
  [
    'versions of a path',
    1000,
    (size) => resolveOptions({ history: { a: size } }),
    'OPTION_INVALID',
  ],
  [
    'milliseconds that a write waits for other nodes',
    60_000,
    (size) => commitAsked({ commit: 'ALL', commitTimeoutMs: size }),
    'COMMIT_INVALID',
  ],
]

test.each(bounds)('%s: %d are let through, and one more is refused', async (...bound) => {
  const [, most, use, code] = bound
  await use(most)
  const refused = async () => use(most + 1)
  await expect(refused()).rejects.toMatchObject({ code: `SKERRY_${code}` })
})

test('a batch, or a delete with a commit level, takes a glob of 100,000 entries and refuses one more', async () => {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env)
  const state = new State({ store, env })
  let entries = 100_001
  // To write as many would take seconds.
  const visit = (_glob: string, visitor: (entry: { path: string }) => void): Promise<number> => {
    for (let n = 0; n < entries; n++) visitor({ path: `s/${n}` })
    return Promise.resolve(0)
  }
  Object.defineProperty(store, 'visit', { value: visit })
  // Its first write fails once all of it was let through: that spares the test the deletes.
  const batch = () =>
    state.performAll([
      { op: 'set', path: 'a', data: '1', ifMatch: '*' },
      { op: 'delete', path: 's/*' },
    ])
  const refusal = { code: 'SKERRY_DELETE_TOO_LARGE' }
  await expect(batch()).rejects.toMatchObject(refusal)
  await expect(state.delete('s/*', { commit: 'ONE' })).rejects.toMatchObject(refusal)
  entries--
  await expect(batch()).rejects.toMatchObject({ code: 'SKERRY_PRECONDITION_FAILED' })
})
