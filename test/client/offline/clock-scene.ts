import { onTestFinished } from 'vitest'
import type { Outbox } from '../../../src/client/offline/outbox/outbox.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { fieldsIn } from '../../../src/core/json.ts'
import {
  type ClientWrite,
  readDelivery,
  resultsJson,
} from '../../../src/state/writes/client-write.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { system } from '../../../src/client/system.ts'
import { openOutbox, storeOn, withoutCausality } from './outboxes.ts'
import { HELLO } from '../greeting.ts'

export class FastEnv extends ManualEnv {
  aheadNs = 3_600_000_000_000n

  override now(): bigint {
    return super.now() + this.aheadNs
  }
}

/** A node whose clock is an hour fast, and a till that makes a new connection to it at each `connect`. */
export async function shop(isReleased = false) {
  const env = new FastEnv()
  const node = await runningNode({}, env)
  const storage = storeOn()
  const status = new SyncStatus(() => Promise.resolve(), false)
  let outbox: Outbox | undefined
  onTestFinished(() => outbox?.close())
  const connect = async (line: 'works' | 'loses answers' = 'works', at = node) => {
    outbox?.close()
    outbox = await openOutbox(storage, {
      platform: system,
      ...{ name: 'clock', status, reconnect: () => undefined, changed: () => undefined },
      async ask(fields) {
        const asked = fieldsIn(`{${fields}}`)
        const client = JSON.parse(asked.get('client')!) as string
        const writes = asked.get('data')!
        const items = readDelivery(isReleased ? withoutCausality(writes) : writes)
        const reports = new Map<ClientWrite, string>()
        const results = await at.state.text.deliver(client, items, undefined, reports)
        if (line === 'works') return resultsJson(results, items, reports)
        throw new Error('the line is cut')
      },
    })
    // A client of 0.5.0 sets its writes back alike at every node.
    const hello = { ...HELLO, node: isReleased ? '' : at.store.nodeId }
    const opened = outbox
    const reconnect = () => opened.opened({ ...hello, time: at.store.time() })
    await reconnect()
    return Object.assign(outbox, { reconnect })
  }
  const dataAt = async (path: string) => (await node.state.get(path))?.data
  return { env, node, status, connect, dataAt }
}
