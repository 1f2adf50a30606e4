import { expect } from 'vitest'
import { type Client, defineAction, runAction } from '../../../../src/client.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { photo, tokenOf } from '../../../features/files/scene.ts'
import { KEPT, openBilling } from './billing.ts'

/** Puts a photo into an entry that its caller can't write, or without a photo marks that entry. */
export const attach = defineAction()({
  run: (_, { path, file }: { path: string; file?: unknown }) => [
    file ? { op: 'set', path, data: { file } } : { op: 'patch', path, data: { isPaid: true } },
  ],
})

export const openNode = () => openBilling({ actions: { 'sell/*': attach } })

export const deviceOf = (user: string) => tablet({ keep: KEPT, token: tokenOf(user) })

export async function sent({ sync }: Client): Promise<void> {
  await sync.caughtUp()
  await expect.poll(() => sync.state.files.unsent).toBe(0)
}

export async function callWithPhoto(client: Client, path: string) {
  const file = await client.files.put(photo().blob)
  await runAction(client, 'sell/*', attach, { path, file })
  await sent(client)
  await client.close()
  return file
}
