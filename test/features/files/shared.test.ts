import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { arrives, onDisk, outcome, PATIENT, photo } from './scene.ts'
import {
  awaitedFiles,
  expectFlatReferences,
  fileWork,
  officeOptions,
  references,
  sharedLogo,
  signedIn,
} from './shared.ts'

test('a reference costs the same, however many entries share its file', PATIENT, async () => {
  await expectFlatReferences(await onDisk(await officeOptions()), 40, 400)
})

test('a claim without a proof does not make later references search again', PATIENT, async () => {
  async function recordsReadBeside(count: number): Promise<number> {
    const node = await runningNode(await officeOptions())
    const logo = await sharedLogo(node, count)
    await signedIn(node, 'guest').set('notes/1', { logo })
    expect(await outcome(node, 'notes/1', logo, 'guest')).toBe('FILE_NOT_HERE')
    const { records } = await fileWork(node, async () => {
      await signedIn(node, 'clerk').set('invoices/new', { logo })
      // Rounds run in order, so this one ends after that of the logo.
      await node.state.set('other', { file: await node.putFile(photo(100).blob) })
      await awaitedFiles(node, 1)
    })
    await arrives(node, 'invoices/new', logo, 'clerk')
    expect(await outcome(node, 'notes/1', logo, 'guest')).toBe('FILE_NOT_HERE')
    return records
  }
  expect(await recordsReadBeside(400)).toBe(await recordsReadBeside(40))
})

test('a claim that was passed on is granted once its writer may read a new reference', async () => {
  const node = await runningNode(await officeOptions())
  const logo = await sharedLogo(node, 1)
  await signedIn(node, 'guest').set('notes/1', { logo })
  expect(await outcome(node, 'notes/1', logo, 'guest')).toBe('FILE_NOT_HERE')
  await node.state.set('notes/2', { logo })
  await awaitedFiles(node, 0)
})

test('in one round, the proof of one writer grants nothing to another', async () => {
  const node = await runningNode(await officeOptions())
  const { blob, file } = photo(100)
  await signedIn(node, 'clerk').set('invoices/1', { file })
  await signedIn(node, 'guest').set('notes/1', { file })
  await signedIn(node, 'clerk').files.put(blob)
  expect(await outcome(node, 'invoices/1', file, 'clerk')).toBe('whole')
  expect(await outcome(node, 'notes/1', file, 'guest')).toBe('FILE_NOT_HERE')
})

test('the references of an import share commits', PATIENT, async () => {
  const node = await runningNode()
  const { commits } = await fileWork(node, () => sharedLogo(node, 400))
  expect(commits).toBeLessThan(10)
})

test('an upload does not wait while the proof of a reference is searched for', async () => {
  const searching = Promise.withResolvers<void>()
  const mayGoOn = Promise.withResolvers<void>()
  const beforeRead = () => {
    searching.resolve()
    return mayGoOn.promise
  }
  const filters = { 'invoices/1/*': { beforeRead } }
  const node = await runningNode({ ...(await officeOptions()), filters })
  const logo = await sharedLogo(node, 1)
  await signedIn(node, 'clerk').batch(references('invoices/new', 1, logo))
  await searching.promise

  const guest = signedIn(node, 'guest')
  const file = await guest.files.put(photo(100).blob)
  await guest.set('notes/1', { file })
  expect(await outcome(node, 'notes/1', file, 'guest')).toBe('whole')

  mayGoOn.resolve()
  await awaitedFiles(node, 0)
})
