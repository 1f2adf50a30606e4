import { expect, test } from 'vitest'
import { localNoteStore, Notes } from '../../src/events/consumers/notes.ts'
import { FIRST_RUN, notesName } from '../../src/events/consumers/runs.ts'
import { Records } from '../../src/events/log/records.ts'
import { MemoryEngine } from '../../src/store/memory.ts'

const createLetter = (key: string) => ({ key, run: FIRST_RUN, why: 'refused' })

/** Sets the events 1, 2 and 4 aside, settles all but the first, and prunes with the consumer at event 5. */
async function pruneBehindOpenLetter() {
  const store = localNoteStore(new Records(new MemoryEngine()), notesName('billing'))
  const notes = new Notes('billing', store)
  const setAside = (key: string) => notes.setAside(createLetter(key), () => false)
  const prune = (handledBelow: string) => notes.prune(FIRST_RUN, handledBelow, () => false)
  const listOpen = async () => (await notes.openLetters()).map(({ key }) => key)
  for (const key of ['1', '2', '4']) await setAside(key)
  const unsettled = await store.progress.list('', 10)
  await notes.settle(['2', '4'].map(createLetter))
  await prune('5')
  return { store, notes, unsettled, setAside, prune, listOpen }
}

test('an event that is set aside after the pruning behind an open dead letter is listed', async () => {
  const { setAside, prune, listOpen } = await pruneBehindOpenLetter()
  await setAside('5')
  await prune('6')
  expect(await listOpen()).toEqual(['1', '5'])
})

test('a member that prunes with an earlier position lets no settled dead letter open again', async () => {
  const { store, notes, unsettled, prune, listOpen } = await pruneBehindOpenLetter()
  await notes.settle([createLetter('1')])
  await prune('3')
  // Another member returns with the notes that it had.
  await store.save(unsettled)
  expect(await listOpen()).toEqual([])
})
