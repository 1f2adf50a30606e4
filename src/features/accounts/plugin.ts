import { nothingToReport } from '../../core/fleet/findings.ts'
import type { NodeContext, Plugin } from '../../server/feature.ts'
import type { Store } from '../../store/store.ts'

export interface AccountsContext extends NodeContext {
  /** Ends all that the node would await from the devices of a deleted user. */
  forgetDevicesOf(user: string): Promise<void>
  /** Removes the unused files that a deleted user has sent. */
  collectFilesOf(user: string): Promise<void>
  /** Lists those of the users who have sent a file, or a part of one, that the node still has. */
  findFileSenders(users: readonly string[]): Promise<string[]>
}

/** The internals of each node that has no accounts yet, by its store, since a plugin may get only a view of the node. */
export const contexts = new WeakMap<Store, AccountsContext>()

/** Lets `addAccounts` reach a node's internals. Nothing else of the feature is loaded before that call. */
export const accounts: Plugin = {
  open: (context) => ({
    name: 'sign-up',
    diagnose: nothingToReport,
    attach({ devices, features }) {
      contexts.set(context.store, {
        ...context,
        forgetDevicesOf: (user) => devices.forget(user),
        async collectFilesOf(user) {
          for (const feature of features) await feature.collectFilesOf?.(user)
        },
        async findFileSenders(users) {
          const senders: string[][] = []
          for (const feature of features)
            senders.push((await feature.findFileSenders?.(users)) ?? [])
          return senders.flat()
        },
      })
    },
  }),
}
