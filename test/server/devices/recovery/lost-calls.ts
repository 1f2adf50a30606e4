import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { KEPT, openBilling } from './billing.ts'

const deviceOf = (user: string) => tablet({ keep: KEPT, token: tokenOf(user) })

/** A node that has sold nothing, and the devices of two clerks. */
export async function opened(...given: Parameters<typeof openBilling>) {
  const node = await openBilling(...given)
  await node.state.set('totals/all', { sold: 0 })
  return { node, ada: deviceOf('ada'), bob: deviceOf('bob') }
}
