import { foldedName } from '../../../core/author.ts'
import { wallMs } from '../../../core/env.ts'
import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'
import { silent } from '../../../server/log.ts'
import { diagnoseRevoked, diagnoseUsers } from '../findings.ts'
import { Guesses, guessTarget } from '../guesses.ts'
import type { PeopleStatus } from '../status.ts'
import { adminHandlers } from './admin/handlers.ts'
import { ManagedFile } from './admin/managed-file.ts'
import { adminOperations } from './admin/operations.ts'
import { adminRoutes } from './admin/routes.ts'
import { Lists } from './lists.ts'
import { Passwords } from './passwords.ts'
import { operations, sessionRoutes, signInRequest } from './route.ts'
import { Signer } from './signer.ts'

/** Adds sign-in, and the replication of user lists from leader to follower, to a node with tokens. */
export async function usersFeature(context: NodeContext): Promise<BuiltInFeature> {
  const lists = new Lists(context)
  const { people, failed } = lists
  const { store, env, options } = context
  const signer = new Signer(context, people, failed)
  const guesses = new Guesses(store, env)
  const { logger = silent } = options
  const passwords = new Passwords(people, guesses, logger)
  const locked = () => guesses.locked((name) => guessTarget(people.named(name)))
  const managed = options.managePeople ? new ManagedFile(context, lists) : undefined
  const admin = managed
    ? adminHandlers(managed, {
        logger,
        locked: () => [...locked(), ...lists.revoked.map(foldedName)],
        followers: () => lists.followers(),
        checkPassword: (credentials, reply) => passwords.check(signInRequest(credentials, reply)),
      })
    : undefined
  // A damaged metadata record must not keep the node from starting: the leader sends the list again, and users sign in
  // again.
  await Promise.all([lists, signer, guesses].map((part) => part.load().catch(failed)))
  await lists.loadRemovals().catch(failed)
  lists.authentication.extend({
    listed: (token) => people.principalOf(token),
    signed: (token) => signer.principalOf(token),
    userIdOf: (name) => people.named(name)?.id,
    received: () => people.receivedFile,
    reloaded() {
      lists.fileChanged()
      void lists.checkRemovals()
      managed?.confirmCommands()
    },
  })
  const status = (): PeopleStatus => ({
    count: people.count,
    locked: locked(),
    fileDiffers: lists.fileDiffers,
    ...(admin && { managed: true }),
    ...(people.isFileOutdated && { missingRevision: lists.revision.highest }),
    ...lists.status(),
  })
  return {
    name: 'people',
    operations: { ...operations, ...adminOperations },
    attach: ({ links }) => lists.attach(links),
    routes(app) {
      adminRoutes(app, admin)
      sessionRoutes(
        app,
        async (asked) => signer.sign(await passwords.check(asked)),
        (token) => signer.refresh(token),
      )
    },
    statusFields() {
      const found = status()
      const isUsed = found.count + found.followers.length > 0 || found.list || found.fileDiffers
      return isUsed || found.managed || people.isFileOutdated ? { people: found } : {}
    },
    diagnose: () => ({
      findings: [
        ...diagnoseUsers(store.nodeId, status(), wallMs(env)),
        ...diagnoseRevoked(store.nodeId, lists.revoked),
      ],
    }),
    async start() {
      await lists.start()
      await managed?.start()
    },
    async stop() {
      await managed?.stop()
      await lists.stop()
    },
  }
}
