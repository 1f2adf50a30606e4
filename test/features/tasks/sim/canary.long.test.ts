import { test } from 'vitest'
import type { AnyTask, TaskTry } from '../../../../src/index.ts'
import { override } from '../../../../src/sim/override.ts'
import { type TaskDefects, tasksScenario } from '../../../../src/sim/tasks/scenario.ts'
import { ActionPause } from '../../../../src/state/losses/action-pause.ts'
import { DELETE } from '../../../../src/state/writes/batch.ts'
import type { Store, Write } from '../../../../src/store/store.ts'
import { expectFoundOut } from '../../../sim/seeds.ts'

const expectRule = (rule: string, defects: TaskDefects) =>
  expectFoundOut(tasksScenario(defects), rule)

function alterTries(alter: (task: TaskTry) => Partial<TaskTry>): TaskDefects {
  const wrap = ({ effect, ...rest }: AnyTask): AnyTask => ({
    ...rest,
    effect:
      effect && ((read, data, task): unknown => effect(read, data, { ...task, ...alter(task) })),
  })
  return { task: wrap }
}

function alterWrites(alter: (writes: readonly Write[]) => Write[]): TaskDefects {
  const write = (store: Store, writes: readonly Write[]) => store.write(alter(writes))
  return { state: (options) => ({ ...options, store: override(options.store, { write }) }) }
}

test('the checker of tasks notices a key that changes with each try', async () => {
  await expectRule(
    'key',
    alterTries(({ key, attempt }) => ({ key: key + attempt })),
  )
})

test('it notices a task that begins before its time', async () => {
  await expectRule(
    'early',
    alterTries(({ now }) => ({ now: now - 1000 })),
  )
})

test('it notices a run that commits without its key', async () => {
  const forget = (write: Write): Write => ({
    ...write,
    idempotencyKey: undefined,
    requestDigest: undefined,
  })
  await expectRule(
    'once',
    alterWrites((writes) => writes.map(forget)),
  )
})

test('it notices a cancelled task that comes back', async () => {
  const undoDelete = (writes: readonly Write[]): Write[] => {
    const { path, decide } = writes[0] ?? {}
    if (decide !== DELETE) return [...writes]
    let data: string | null | undefined
    const remember: Write = { path: path!, decide: (stored) => void (data = stored?.data) }
    return [remember, ...writes, { path: path!, decide: () => data }]
  }
  await expectRule('cancel', alterWrites(undoDelete))
})

test('it notices a task that ends without its writes', async () => {
  const task = ({ run, ...rest }: AnyTask): AnyTask => ({
    ...rest,
    run: (read, data, about) => (about.attempt === 2 ? [] : run!(read, data, about)),
  })
  await expectRule('progress', { task })
})

test('it notices a node that runs tasks after a restore', async () => {
  await expectRule('pause', {
    state: (options) => ({ ...options, pause: new ActionPause(options.store, options.env, false) }),
  })
})
