import type { ServerOptions } from '../../../../src/index.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/users/fleet.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { EVERY_VERB, later, LoneNode } from '../../devices/recovery/scene.ts'

const keep = ['parts/*']

/** Starts a node whose backup has one part, with the devices of a technician and of the office. */
export async function backedUp(options: ServerOptions = {}) {
  const all = { verbs: ['read', 'write'], paths: keep }
  const tokenFile = await tokenFileOf({
    boss: EVERY_VERB,
    ada: [{ ...all, hide: ['cents'] }],
    olga: [all],
  })
  const node = await LoneNode.open({ tokenFile, ...options })
  await node.state.set('parts/pump', { stock: 1, cents: 700 })
  const restore = await node.backup()
  await later()
  const ada = tablet({ keep, token: tokenOf('ada') })
  const olga = tablet({ keep, token: tokenOf('olga') })
  return { node, restore, ada, olga }
}
