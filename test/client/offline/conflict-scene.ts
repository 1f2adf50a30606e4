import { expect } from 'vitest'
import type { Client, ClientOptions } from '../../../src/client.ts'
import { timestampOf } from '../../../src/client/entry.ts'
import type { Server } from '../../../src/index.ts'
import { tablet } from './tablet.ts'

export const TASK = 'tasks/1'
export const REPORT = { path: TASK, fields: ['note'], replaced: { note: 'By Ada' } }

/** Lets a device sync the tasks, and then restarts it without a connection. */
export async function awayFrom(node: Server, options: ClientOptions = {}) {
  const device = tablet({ keep: ['tasks/*'], ...options })
  await device.visit(node)
  return { ...device, client: await device.start() }
}

/** Waits until an offline device dates its writes after all tasks, however well it has measured the node's clock. */
export async function untilLater(node: Server, client: Client): Promise<void> {
  const timestamps = (await node.state.text.list('tasks/*')).map(timestampOf)
  await expect
    .poll(
      async () => {
        await client.set('clock', 0)
        const now = timestampOf((await client.get('clock'))!)
        return timestamps.every((each) => each < now)
      },
      { interval: 2 },
    )
    .toBe(true)
}

/** Makes a device whose pending patch will replace Ada's note. */
export async function withPendingConflict(node: Server, options: ClientOptions = {}) {
  await node.state.set(TASK, { owner: 'bob', note: 'Draft' })
  const device = await awayFrom(node, options)
  await node.state.patch(TASK, { note: 'By Ada' })
  await untilLater(node, device.client)
  await device.client.patch(TASK, { note: 'By Bob' })
  return device
}

export async function loggedAt({ url }: Server): Promise<string[]> {
  const page = (await (await fetch(`${url}/?api=conflicts`)).json()) as {
    conflicts: { loser: { text: string } }[]
  }
  return page.conflicts.map(({ loser }) => loser.text)
}
