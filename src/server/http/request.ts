import { IncomingMessage } from 'node:http'

/**
 * A request that ignores offers to upgrade to anything but WebSocket (RFC 9110, 7.8). Java's HttpClient makes one with
 * each request. Node 20 has no `shouldUpgradeCallback`, but all versions decide by the undocumented property `upgrade`;
 * `test/server/upgrade-offers.test.ts` shows whether they still do.
 */
export class NodeRequest extends IncomingMessage {
  /** Not a private field, since the constructor of the base class sets it. */
  declare isUpgradeOffered: boolean | null

  get upgrade(): boolean {
    if (this.isUpgradeOffered !== true) return false
    return this.method === 'CONNECT' || this.headers.upgrade?.toLowerCase() === 'websocket'
  }

  set upgrade(isOffered: boolean | null) {
    this.isUpgradeOffered = isOffered
  }
}
