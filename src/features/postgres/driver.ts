// The only file that loads pg, and that relies on what pg does not document: the login events of `client.connection`,
// and the text of one error. package.json admits only the versions of pg with which `settings.long.test.ts` has passed.
import { Socket } from 'node:net'
import type { Client, ClientConfig } from 'pg'
import { messageOf } from '../../core/errors.ts'

const NO_PASSWORD = 'it asks for a password, and none was given; set PGPASSWORD'
const NOT_BOUND = 'channel_binding=require needs TLS, and a password that is checked by SCRAM'

const sockets = new WeakMap<Client, Socket>()

/**
 * Connects and logs in.
 * @param mustBind true refuses any login without channel binding
 */
export async function openClient(config: ClientConfig, mustBind: boolean): Promise<Client> {
  // Load the driver late, since most nodes never need it.
  const { default: pg } = await import('pg')
  const socket = new Socket()
  const client = new pg.Client({ ...config, stream: () => socket })
  sockets.set(client, socket)
  // A broken connection fails its next statement, or leaves the pool.
  client.on('error', () => undefined)
  try {
    await logIn(client, mustBind)
    return client
  } catch (error) {
    // The driver leaves the socket open after a login that failed on its side.
    destroy(client)
    throw error
  }
}

/** Closes the socket at once. `client.end()` waits for the server, which may be gone. */
export function destroy(client: Client): void {
  sockets.get(client)!.destroy()
}

/** True if the server has answered that it has no TLS. The driver gives that error no code. */
export function lacksTls(error: unknown): boolean {
  return messageOf(error).includes('not support SSL')
}

/**
 * The driver offers channel binding, but can't insist on it. So this watches the login, and ends any other kind.
 * Without these events, every login that must be bound would fail.
 */
async function logIn(client: Client, mustBind: boolean): Promise<void> {
  const { connection } = client
  let [isAsked, isProven] = [false, false]
  const asked = ({ mechanisms }: { mechanisms?: string[] }): void => {
    isAsked = true
    // This listener ends the TLS stream before the driver can answer on it, so the password is never sent.
    if (mustBind && !(client.ssl && mechanisms?.includes('SCRAM-SHA-256-PLUS')))
      connection.stream.destroy(new Error(NOT_BOUND))
  }
  for (const kind of ['CleartextPassword', 'MD5Password', 'SASL'])
    connection.on(`authentication${kind}`, asked)
  connection.on('authenticationSASLFinal', () => (isProven = true))
  await client.connect().catch((error: unknown) => {
    throw isAsked && !client.password ? new Error(NO_PASSWORD) : error
  })
  if (mustBind && !isProven) throw new Error(NOT_BOUND)
}
