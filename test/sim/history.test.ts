import { expect, test } from 'vitest'
import { RequestedDeletes } from '../../src/sim/requested-deletes.ts'
import { Disk } from '../../src/sim/disk.ts'
import { OLD, PATH, Stage, version } from './stage.ts'

// What the history excuses, and that it still finds what is broken next to each excuse.

test('the checker detects the loss of an acknowledged write', async () => {
  const stage = new Stage('a', 'b')
  await stage.writes('a', version(5, 'a'))
  await stage.drops('a')
  expect(await stage.verdict()).toBe('loss')
})

test('a delete that no client asked for is detected', async () => {
  const stage = new Stage('a', 'b')
  await stage.writes('a', version(5, 'a'))
  await stage.has('b', version(5, 'a'), 'a')
  await stage.makes('b', version(5, 'a', null))
  expect(await stage.verdict()).toBe('absence')
})

/** Node a deleted what it had, and has no trace of that any more; its backup is from between. */
async function deletedInBackup(
  forget: (stage: Stage) => void | Promise<void>,
): Promise<{ stage: Stage; backup: ReturnType<Disk['copy']> }> {
  const stage = new Stage('a', 'b')
  await stage.has('a', version(5, 'a'))
  await stage.has('a', version(50, 'a', null))
  const backup = stage.witness('a').disk.copy()
  await forget(stage)
  return { stage, backup }
}

test.each<[how: string, forget: (stage: Stage) => void | Promise<void>]>([
  ['was collected', (stage) => stage.collects('a', [])],
  ['went with a disk', (stage) => stage.loses('a')],
])('a delete that %s and is back with an old disk may be timestamped anew', async (_, forget) => {
  const { stage, backup } = await deletedInBackup(forget)
  stage.loses('a', backup)
  await stage.makes('a', version(40, 'a', null))
  await stage.makes('a', version(51, 'a', null))
  expect(await stage.verdict()).toBe(undefined)
})

test('a delete of what is back with an old disk is detected, though it was asked for before', async () => {
  const stage = new Stage('a', 'b')
  await stage.has('a', version(5, 'a'))
  const backup = stage.witness('a').disk.copy()
  await stage.has('a', version(50, 'a', null))
  stage.loses('a', backup)
  await stage.makes('a', version(60, 'a', null))
  expect(await stage.verdict()).toBe('absence')
})

test("the checker detects a delete in a later run if its request was lost with the node's earlier run", async () => {
  const stage = new Stage('a')
  await stage.has('a', version(5, 'a'))
  stage.history.deleting(stage.witness('a'), PATH)
  stage.history.kept(stage.witness('a'), [])
  await stage.makes('a', version(50, 'a', null))
  expect(await stage.verdict()).toBe('absence')
})

test('a delete that nobody asked for does not count against one that somebody asks for', () => {
  const asked = new RequestedDeletes()
  expect(asked.done('a', PATH)).toBe(false)
  asked.delete('a', PATH)
  expect(asked.done('a', PATH)).toBe(true)
  expect(asked.done('a', PATH)).toBe(false)
})

/** Node a's acknowledged write went to b, which has a backup with a version of its own from a wild clock. */
async function overruledByBackup(): Promise<{ stage: Stage; backup: ReturnType<Disk['copy']> }> {
  const stage = new Stage('a', 'b')
  await stage.has('b', version(90, 'b'))
  const backup = stage.witness('b').disk.copy()
  stage.loses('b')
  await stage.writes('a', version(50, 'a'))
  await stage.has('b', version(50, 'a'), 'a')
  return { stage, backup }
}

test('what went with all its disks is owed no more, though what is left is timestamped below it', async () => {
  const { stage, backup } = await overruledByBackup()
  stage.loses('a')
  stage.loses('b', backup)
  await stage.has('b', { ...version(40, 'b'), data: '"90"' })
  expect(await stage.verdict()).toBe(undefined)
})

test('what a disk still had is owed, though another one lost it', async () => {
  const { stage, backup } = await overruledByBackup()
  stage.loses('b', backup)
  await stage.has('b', { ...version(40, 'b'), data: '"90"' })
  await stage.drops('a')
  expect(await stage.verdict()).toBe('loss')
})

test('a delete of which nothing is left anywhere is done', async () => {
  const stage = new Stage('a', 'b')
  await stage.writes('a', version(10, 'a', null))
  await stage.drops('a')
  expect(await stage.verdict()).toBe(undefined)
})

test('a delete that is gone while another node has what it deleted is detected', async () => {
  const stage = new Stage('a', 'b')
  await stage.has('a', version(5, 'a'))
  await stage.has('b', version(5, 'a'), 'a')
  await stage.writes('a', version(10, 'a', null))
  await stage.collects('a')
  expect(await stage.verdict()).toBe('loss')
})

/** Both have deleted what they had; then one of them, which has forgotten that, hears of an older delete. */
async function olderDelete(): Promise<Stage> {
  const stage = new Stage('a', 'b', 'c')
  await stage.has('c', version(4, 'c', null))
  await stage.has('a', version(5, 'a'))
  await stage.has('b', version(5, 'a'), 'a')
  await stage.writes('a', version(10, 'a', null))
  return stage
}

test('an older delete may come to where the newer one is forgotten', async () => {
  const stage = await olderDelete()
  await stage.has('b', version(10, 'a', null), 'a')
  for (const name of ['a', 'b']) await stage.collects(name)
  await stage.has('a', version(4, 'c', null), 'c')
  expect(await stage.verdict()).toBe(undefined)
})

test('an older delete beside a node that has what the newer one deleted is detected', async () => {
  const stage = await olderDelete()
  await stage.collects('a')
  await stage.has('a', version(4, 'c', null), 'c')
  expect(await stage.verdict()).toBe('loss')
})

test('an older delete in the place of a newer one that is not collected is detected', async () => {
  const stage = await olderDelete()
  await stage.has('b', version(10, 'a', null), 'a')
  await stage.has('a', version(4, 'c', null), 'c')
  expect(await stage.verdict()).toBe('order')
})

test('a delete that nobody else had binds nobody once it is collected, also if what came meanwhile is timestamped lower', async () => {
  const stage = new Stage('a', 'b')
  await stage.writes('a', version(50, 'a', null))
  await stage.has('b', version(60, 'b'))
  await stage.collects('a', [])
  await stage.has('b', { ...version(40, 'b'), data: '"60"' })
  expect(await stage.verdict()).toBe(undefined)
})

test('a collection that was under way as a node crashed may be done: its deletes are forgotten then', async () => {
  for (const collecting of [true, false]) {
    const stage = new Stage('a', 'b')
    await stage.writes('a', version(50, 'a', null))
    const node = stage.witness('a')
    if (collecting) stage.history.collecting(node, ['**'])
    await stage.drops('a')
    stage.history.kept(node, [])
    await stage.has('b', version(40, 'b', null))
    await stage.has('a', version(40, 'b', null), 'b')
    expect(await stage.verdict()).toBe(collecting ? undefined : 'order')
  }
})

test('a delete that another node still has binds all, though who collected it knew nobody', async () => {
  const stage = new Stage('a', 'b', 'c')
  await stage.has('a', version(5, 'a'))
  await stage.has('c', version(5, 'a'), 'a')
  await stage.writes('a', version(50, 'a', null))
  await stage.has('b', version(50, 'a', null), 'a')
  await stage.collects('a', [])
  await stage.collects('b')
  expect(await stage.verdict()).toBe('loss')
})

/** Node b wrote what nobody heard of; meanwhile a deleted the path, and has forgotten that. */
async function lateWrite(data: string | null): Promise<Stage> {
  const stage = new Stage('a', 'b')
  await stage.has('b', version(5, 'b', data))
  await stage.writes('a', version(10, 'a', null))
  await stage.collects('a')
  await stage.has('a', version(5, 'b', data), 'b')
  return stage
}

test('a late write counts from then on, and must not be lost', async () => {
  expect(await (await lateWrite('"late"')).verdict()).toBe(undefined)
  const stage = await lateWrite('"late"')
  for (const name of ['a', 'b']) await stage.drops(name)
  expect(await stage.verdict()).toBe('loss')
})

test('what was deleted, though nobody was told so, is owed no more once a late write undoes the delete', async () => {
  const deletedAt = async (at: number): Promise<Stage> => {
    const stage = new Stage('a', 'b', 'c')
    await stage.has('b', version(5, 'b'))
    await stage.writes('c', version(8, 'c'))
    await stage.has('a', version(at, 'a', null))
    await stage.drops('c')
    await stage.collects('a')
    await stage.has('a', version(5, 'b'), 'b')
    return stage
  }
  expect(await (await deletedAt(10)).verdict()).toBe(undefined)
  expect(await (await deletedAt(7)).verdict()).toBe('loss')
})

test('a delete that has expired is waited for no more', async () => {
  const stage = new Stage('a', 'b')
  await stage.has('a', version(OLD, 'a'))
  await stage.has('b', version(OLD, 'a'), 'a')
  await stage.writes('a', version(OLD + 1n, 'a', null))
  await stage.collects('a')
  expect(await stage.verdict()).toBe(undefined)
})

/** Node a deleted, and collected, what c still has; b had the delete too, and lost its disk. */
async function lostOnTheWay(between: 'b' | 'a'): Promise<Stage> {
  const stage = new Stage('a', 'b', 'c')
  await stage.has('a', version(5, 'a'))
  await stage.has('b', version(5, 'a'), 'a')
  await stage.has('c', version(5, 'a'), between)
  await stage.writes('a', version(10, 'a', null))
  await stage.has('b', version(10, 'a', null), 'a')
  stage.loses('b')
  await stage.collects('a')
  return stage
}

test('a delete may be lost to who had not heard of it with the disk that was to pass it on', async () => {
  expect(await (await lostOnTheWay('b')).verdict()).toBe(undefined)
})

test('a delete collected though its node knew who lacks it is detected, whatever disk went with it', async () => {
  expect(await (await lostOnTheWay('a')).verdict()).toBe('loss')
})

test('what comes back from where a delete was lost on the way is no sign that it was collected too early', async () => {
  const stage = await lostOnTheWay('b')
  await stage.has('b', version(5, 'a'), 'c')
  expect(await stage.verdict()).toBe(undefined)
})

test.each([true, false])(
  'a lost disk explains a lost delete, replaced there by a write that nobody was told is done or not: %s',
  async (replaced) => {
    const stage = new Stage('a', 'b', 'c')
    await stage.has('b', version(5, 'b'))
    await stage.has('a', version(5, 'b'), 'b')
    await stage.writes('b', version(10, 'b', null))
    await stage.has('a', version(10, 'b', null), 'b')
    if (replaced) await stage.has('b', version(20, 'b'))
    stage.loses('b')
    await stage.collects('a')
    await stage.has('c', version(7, 'c'))
    await stage.has('b', version(7, 'c'), 'c')
    expect(await stage.verdict()).toBe(undefined)
  },
)

test.each(['a', 'c'])(
  'a delete collected while c has what it deleted is detected, though %s lost its disk before any of it',
  async (name) => {
    const stage = new Stage('a', 'b', 'c')
    stage.loses(name)
    await stage.has('a', version(5, 'a'))
    await stage.has('c', version(5, 'a'), 'a')
    await stage.writes('a', version(10, 'a', null))
    await stage.collects('a')
    expect(await stage.verdict()).toBe('loss')
  },
)

test('an acknowledged write that is gone is detected, though its node lost its disk and wrote anew below it', async () => {
  const stage = new Stage('a', 'b')
  await stage.writes('a', version(50, 'a'))
  await stage.has('b', version(50, 'a'), 'a')
  stage.loses('a')
  await stage.has('a', version(40, 'a', '"other"'))
  await stage.drops('b')
  expect(await stage.verdict()).toBe('loss')
})

test('what was deleted is owed no more, though nobody was told that the delete is done', async () => {
  for (const deleted of [true, false]) {
    const stage = new Stage('a', 'b')
    await stage.writes('a', version(5, 'a'))
    await stage.has('b', version(5, 'a'), 'a')
    if (deleted) await stage.has('a', version(10, 'a', null))
    if (deleted) await stage.has('b', version(10, 'a', null), 'a')
    for (const name of ['a', 'b']) await stage.collects(name)
    expect(await stage.verdict()).toBe(deleted ? undefined : 'loss')
  }
})

test('who lost its disk waits for nobody that it has not met since, but for all others', async () => {
  for (const met of [false, true]) {
    const stage = new Stage('a', 'c')
    await stage.has('a', version(5, 'a'))
    await stage.has('c', version(5, 'a'), 'a')
    stage.loses('a')
    if (met) await stage.has('a', version(5, 'a'), 'c')
    await stage.writes('a', version(10, 'a', null))
    await stage.collects('a')
    expect(await stage.verdict()).toBe(met ? 'loss' : undefined)
  }
})

test('what is back with an old disk is no sign that its delete was collected too early', async () => {
  const stage = new Stage('a', 'c')
  await stage.has('a', version(5, 'a'))
  await stage.has('c', version(5, 'a'), 'a')
  const backup = stage.witness('c').disk.copy()
  await stage.writes('a', version(10, 'a', null))
  await stage.has('c', version(10, 'a', null), 'a')
  for (const name of ['a', 'c']) await stage.collects(name)
  stage.loses('c', backup)
  expect(await stage.verdict()).toBe(undefined)
})

test('a late write is known as such only where a delete was forgotten', async () => {
  const stage = await lateWrite('"late"')
  const late = version(5, 'b', '"late"')
  expect(stage.history.cameLate(stage.witness('a'), late)).toBe(true)
  expect(stage.history.cameLate(stage.witness('b'), late)).toBe(false)
  expect(stage.history.cameLate(stage.witness('a'), version(6, 'b'))).toBe(false)
})

test('a delete that a peer gives back after a loss may be timestamped anew in the same commit', async () => {
  const stage = new Stage('a', 'b')
  await stage.writes('a', version(50, 'a', null))
  await stage.has('b', version(50, 'a', null), 'a')
  stage.loses('a')
  const anew = version(40, 'a', null)
  await stage.keeps('a', anew)
  const none = { before: undefined, after: undefined }
  const changes = [
    { seq: 1, entry: version(50, 'a', null), from: 'b', ...none },
    { seq: 2, entry: anew, from: '', ...none },
  ]
  stage.history.committed(stage.witness('a'), { changes, seq: 2 })
  expect(await stage.verdict()).toBe(undefined)
})

test('a power cut may take a delete that the node had forgotten, and nothing newer', async () => {
  for (const newer of [undefined, version(90, 'b')]) {
    const stage = new Stage('a', 'b')
    await stage.has('a', version(5, 'a'))
    const witness = stage.witness('a')
    const before = witness.disk.copy()
    await stage.writes('a', version(50, 'a', null))
    await stage.collects('a')
    if (newer !== undefined) await stage.writes('b', newer)
    await stage.drops('b')
    stage.history.lostTail(witness, () => witness.disk.restore(before))
    expect(await stage.verdict()).toBe(newer && 'loss')
  }
})
