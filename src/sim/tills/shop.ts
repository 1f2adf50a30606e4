import type { Hello } from '../../client/connection.ts'
import { skerryError } from '../../core/errors.ts'
import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../../core/hlc.ts'
import { splitMembers } from '../../core/json.ts'
import { type DeliveryItem, readDelivery, resultsJson } from '../../state/writes/client-write.ts'
import type { Node } from '../node.ts'

/**
 * A shop's node as its point-of-sale clients (tills) see it. The WebSocket API and the permissions are simplified
 * models.
 */
export class Shop {
  readonly node: Node
  /** A path prefix closed to writes from the simulated checkout clients. Simulates misconfigured permissions. */
  forbidden: string | undefined

  constructor(node: Node) {
    this.node = node
  }

  /**
   * Returns the first message that the node sends to a connecting client; undefined while the node
   * is down.
   */
  hello(): Hello | undefined {
    if (!this.node.serving) return undefined
    const { store } = this.node
    const limits = { maxClockDriftMs: DEFAULT_MAX_CLOCK_DRIFT_MS, batches: true, renames: true }
    return { node: store.nodeId, epoch: store.epoch, time: store.time(), ...limits }
  }

  /**
   * Applies a batch of writes that an offline client has queued, and returns the response. Returns undefined while the
   * node is down.
   */
  async deliver(name: string, request: string): Promise<string | undefined> {
    const { node, forbidden } = this
    const { state } = node
    if (state === undefined) return undefined
    const members = splitMembers(`{${request}}`)
    const may = (_verb: string, path: string) => !forbidden || !path.startsWith(forbidden)
    const items = readDelivery(members.get('data')!, { name, authenticated: true, may })
    const isAllowed = (item: DeliveryItem) => [item].flat().every(({ path }) => may('write', path))
    const client = JSON.parse(members.get('client')!) as string
    const delivered = await state.deliver(client, items.filter(isAllowed))
    const refusal = () => skerryError('FORBIDDEN', name, 'write', `${forbidden}*`)
    const results = items.map((item) => (isAllowed(item) ? delivered.shift()! : refusal()))
    return resultsJson(results)
  }
}
