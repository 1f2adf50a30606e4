import type { Auth } from 'better-auth'
import { messageOf } from '../../../core/errors.ts'
import type { Finding } from '../../../core/fleet/findings.ts'
import { namedPlugin } from '../../../server/http/plugin.ts'
import { warnOperator } from '../../../server/log.ts'
import { retryAfterDamage, untilSalvaged } from '../../../server/salvage.ts'
import type { Server } from '../../../server/server.ts'
import type { Authentication } from '../../../server/tokens/authentication.ts'
import type { AccountsContext } from '../plugin.ts'
import { createAuth } from './auth.ts'
import { Cleaner } from './cleaner.ts'
import { Database } from './database/database.ts'
import { refuseDeletedIds } from './deletion.ts'
import { Directory } from './directory.ts'
import { Importer } from './import/importer.ts'
import { ImportedPasswords } from './import/passwords.ts'
import { Limits } from './limits.ts'
import { MailFailures } from './mail-failures.ts'
import { Mailboxes } from './mailboxes.ts'
import { addAccountMetrics } from './metrics.ts'
import { AccountOperator } from './operator.ts'
import { importRoute, operations, operatorRoutes } from './operator-routes.ts'
import { type AccountOptions, pluginIn } from './options.ts'
import { authRoute } from './route.ts'
import { Shares } from './shares.ts'
import { logSuspensions, refuseSuspendedSessions } from './suspensions.ts'
import { AccountTokens } from './tokens.ts'

/** The share of a limit from which the operator is warned. */
const NEARLY_FULL = 0.9

/** Puts the parts of the accounts together, and adds them to the node. */
export async function openAccounts(
  node: Server,
  context: AccountsContext,
  given: AccountOptions,
): Promise<Auth> {
  const options = { ...given, baseURL: given.baseURL.replace(/\/+$/, '') }
  const { store, env } = context
  const authentication = context.accessControl.tokens as Authentication
  const database = new Database(store)
  const { tables } = database
  const hasBans = pluginIn(options, 'admin') !== undefined
  const limits = new Limits(tables, options.maxUsers)
  const shares = new Shares(limits.maxCharacters)
  const tokens = new AccountTokens({ store, tables, authentication, shares, hasBans }, options)
  tokens.check(authentication.file!.file)
  database.onCommit = (draft) => {
    const { changes } = draft
    refuseDeletedIds(tables, changes)
    refuseSuspendedSessions(tables, changes)
    shares.enforce(draft)
    limits.admit(changes)
  }
  await retryAfterDamage(
    () => tables.open(),
    context.options.logger,
    () => untilSalvaged(store, env),
  )

  const mails = new MailFailures()
  const warnOfMail = (error: unknown) =>
    warnOperator(
      context.options.logger,
      { err: error },
      `a delayed mail has failed: ${messageOf(error)}`,
    )
  const mailboxes =
    options.rateLimit?.enabled === false ? undefined : new Mailboxes(env, warnOfMail)
  const imported = new ImportedPasswords(database, (error) =>
    warnOperator(
      context.options.logger,
      { err: error },
      `an imported password hash was not replaced: ${messageOf(error)}`,
    ),
  )
  // Other servers of the store may commit while Better Auth starts.
  tables.onChange = (changes) => imported.follow(changes)
  const auth = await createAuth(options, { env, database, tokens, imported, mails, mailboxes })
  const { adapter } = await auth.$context
  const cleaner = new Cleaner({ node, context, database, adapter, onDeleted: options.onDeleted })
  tables.onChange = (changes) => {
    imported.follow(changes)
    if (changes.some(({ model, after }) => model === 'member' || (model === 'session' && !after)))
      authentication.endWithdrawn()
    if (changes.some(({ model, after }) => model === 'deleted' && after?.['isDue'])) cleaner.wake()
    logSuspensions(tables, changes, context.options.logger)
    for (const { model, before, after } of changes) {
      if (model !== 'deleted' || before || after?.['model'] !== 'user') continue
      const { logger } = context.options
      if (after['linkedTo'])
        logger?.info({ guest: after.id, linkedTo: after['linkedTo'] }, 'a guest has signed up')
      // A restore forgets the later deletions, so the operator repeats them from the log.
      else logger?.info({ user: after.id }, 'an account was deleted')
    }
  }
  const plugin = pluginIn(options, 'organization')
  const teams = plugin && (plugin.options ?? {})
  const directory = new Directory({ tables, hasBans, quota: node.state.text.parts.quota })
  const operator = new AccountOperator({ auth, database, authentication, directory, teams })
  const importer = new Importer(
    { auth, database, authentication, tokens, passwords: imported },
    options,
  )
  node.use({
    name: 'accounts',
    operations,
    setup: ({ metrics }) => addAccountMetrics(metrics, { directory, limits, cleaner }),
    routes(app) {
      authRoute(app, auth.handler, options, context.options.logger)
      // A scope of their own, since they read bodies in another way.
      const routes = namedPlugin('account commands', async (scope) =>
        operatorRoutes(scope, operator),
      )
      void app.register(routes)
      void app.register(
        namedPlugin('account import', async (scope) => importRoute(scope, importer)),
      )
    },
    status: () => ({ users: limits.users, pendingDeletions: cleaner.due.length }),
    diagnose: () => ({ findings: [...findings(node.id, cleaner, limits, mails)] }),
    start: () => cleaner.start(),
    stop: () => Promise.all([mailboxes?.close(), cleaner.stop()]),
  })
  authentication.addAccounts(tokens)
  return auth
}

function* findings(
  id: string,
  { stuck }: Cleaner,
  limits: Limits,
  { problem }: MailFailures,
): Generator<Finding> {
  if (stuck.length > 0) {
    yield {
      kind: 'other',
      urgency: 'now',
      says: `${id} still has the data of deleted users or teams: ${stuck.length}.`,
      advice: 'The hook onDeleted fails or does not end. Look for its error in the log.',
    }
  }
  if (problem !== undefined) {
    yield {
      kind: 'other',
      urgency: 'now',
      says: `${id} ${problem}.`,
      advice:
        'Check the mail server. The log has the errors. This finding clears once a mail is sent.',
    }
  }
  if (limits.hasReached(NEARLY_FULL)) {
    const { usage } = limits
    yield {
      kind: 'other',
      urgency: usage >= 1 ? 'now' : 'later',
      says: `The accounts of ${id} have reached ${Math.floor(usage * 100)}% of their limit.`,
      advice: 'Raise maxUsers, or the heap by --max-old-space-size.',
    }
  }
}
