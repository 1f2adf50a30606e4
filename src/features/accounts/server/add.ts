import type { Auth } from 'better-auth'
import { messageOf, skerryErrorFrom } from '../../../core/errors.ts'
import { invalid } from '../../../server/options/kinds.ts'
import type { Server } from '../../../server/server.ts'
import { contexts } from '../plugin.ts'
import { type AccountOptions, checkNode, checkOptions } from './options.ts'

/** The oldest version of Better Auth that was tried. The peer range is open, so that it breaks no installation. */
const OLDEST = '1.7.30'
const INSTALL = `run npm install better-auth@^${OLDEST}`

/**
 * Lets people sign up at a node and make their own teams, by Better Auth. Its routes lie below `/_skerry/auth`, and its
 * tables in the node's store. Call this once, before `node.listen()`.
 * @returns the instance of Better Auth, for calls of its `api`
 * @throws SKERRY_OPTION_INVALID, also for a node with `leader` or `peers`, or without roles
 * @example
 * await addAccounts(node, {
 *   baseURL: 'https://app.example',
 *   secret,
 *   roles: ['user'],
 *   emailAndPassword: { enabled: true },
 *   emailVerification: { sendVerificationEmail: ({ user, url }) => mail(user.email, url) },
 * })
 */
export async function addAccounts<Options extends AccountOptions>(
  node: Server,
  options: Options,
): Promise<Auth<Options>> {
  const context = contexts.get(node.store)
  if (context === undefined || node.app.server.listening)
    invalid('accounts', 'added', 'call addAccounts once, between createServer() and listen()')
  checkNode(context)
  checkOptions(options)
  contexts.delete(node.store)
  checkVersion(await installedVersion())
  // Loaded only now, since another version may lack what it imports.
  const { openAccounts } = await import('./feature.ts')
  return (await openAccounts(node, context, options)) as unknown as Auth<Options>
}

/** The package does not export its `package.json`, but each of its plugins has its version. */
async function installedVersion(): Promise<string | undefined> {
  try {
    return (await import('better-auth/plugins/bearer')).bearer().version
  } catch (error) {
    const why = `${INSTALL} (${messageOf(error)})`
    throw skerryErrorFrom(error, 'OPTION_INVALID', 'better-auth', 'loaded', why)
  }
}

export function checkVersion(version = 'this old'): void {
  if (!version.startsWith('1.') || version.localeCompare(OLDEST, 'en', { numeric: true }) < 0)
    invalid('better-auth', version, `accounts need ${OLDEST} or a later 1.x; ${INSTALL}`)
}
