import { expect } from 'vitest'
import { defineAction, runAction } from '../../../../src/client.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { EVERY_VERB, LoneNode } from './scene.ts'

export const book = defineAction<{ 'seats/*': { by: string } }>()({
  async run(read, { seat }: { seat: string }, { principal = '', refuse }) {
    if (await read.get(`seats/${seat}`)) refuse(`${seat} is taken`)
    return [{ op: 'set', path: `seats/${seat}`, data: { by: principal } }]
  },
})

export const actions = { 'book/*': book }
export const keep = ['seats/*']
export const PAUSED = { code: 'SKERRY_ACTIONS_PAUSED', status: 503 }

export const resume = (node: LoneNode, ...flags: string[]) =>
  node.ask('recover', '--resume', ...flags)

export const refused = (text: RegExp) => ({
  code: 1,
  stderr: expect.stringMatching(text) as string,
})

/** A node with two devices. Ada has booked a seat after its backup, and Bob has not seen that. */
export async function bookedAfterBackup() {
  const clerk = [
    { verbs: ['read'], paths: keep },
    { verbs: ['write'], paths: ['book/*', 'notes/*'] },
  ]
  const watcher = [{ verbs: ['admin', 'read'] }]
  const tokenFile = await tokenFileOf({ boss: EVERY_VERB, ada: clerk, bob: clerk, watcher })
  const node = await LoneNode.open({ tokenFile, actions })
  const ada = tablet({ keep, token: tokenOf('ada') })
  const bob = tablet({ keep, token: tokenOf('bob') })
  for (const device of [ada, bob]) await device.visit(node)
  // A stop saves the list of devices.
  await node.start()
  const restore = await node.backup()
  await runAction(await ada.visit(node), 'book/*', book, { seat: 'a' })
  await ada.visit(node)
  return { node, ada, bob, restore }
}
