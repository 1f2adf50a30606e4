import { readFile } from 'node:fs/promises'
import type { ConnectionOptions, SecureVersion } from 'node:tls'
import type { Client, ClientConfig } from 'pg'
import { skerryError } from '../../core/errors.ts'
import type { Address, Host } from './address.ts'
import { destroy, lacksTls, openClient } from './driver.ts'
import { reasonOf } from '../../core/reason.ts'

/** An SQL expression that returns why a server accepts no writes, or is NULL. */
export const READ_ONLY = `CASE
  WHEN pg_is_in_recovery() THEN 'it is a standby; name the primary in the address'
  WHEN current_setting('transaction_read_only') = 'on' THEN 'it is read-only; name the primary in the address'
END`

/** The SQLSTATE with which `pg_hba.conf` turns a connection down, for example because it has TLS or lacks it. */
const NOT_LET_IN = '28000'

class ReadOnly extends Error {}

/** Opens connections to whichever host of an address accepts writes now, as `target_session_attrs=read-write` does. */
export class Primary {
  readonly #address: Address
  readonly #timeoutMs: number
  /** The host that worked last. It is tried first, so that a dead one is not waited for each time. */
  #last: Host | undefined

  constructor(address: Address, timeoutMs: number) {
    this.#address = address
    this.#timeoutMs = timeoutMs
  }

  /** @throws SKERRY_POSTGRES_UNFIT if all hosts answer and none accepts writes; else an error with each reason */
  async connect(): Promise<Client> {
    const { hosts } = this.#address
    const failures = new Map<Host, unknown>()
    for (const host of new Set([this.#last ?? hosts[0]!, ...hosts])) {
      try {
        const client = await this.#connectTo(host)
        this.#last = host
        return client
      } catch (error) {
        failures.set(host, error)
      }
    }
    const errors = hosts.map((host) => failures.get(host))
    const named = hosts.map(({ host, port }, at) => `${host}:${port}: ${reasonOf(errors[at])}`)
    const why = hosts.length === 1 ? reasonOf(errors[0]) : named.join('; ')
    if (errors.every((error) => error instanceof ReadOnly)) throw skerryError('POSTGRES_UNFIT', why)
    throw hosts.length === 1 ? errors[0] : new Error(why)
  }

  async #connectTo(host: Host): Promise<Client> {
    const mode = host.host.startsWith('/') ? 'disable' : this.#address.sslmode
    const usesTls = mode !== 'disable' && mode !== 'allow'
    try {
      return await this.#open(host, usesTls)
    } catch (error) {
      const isDeclined = codeOf(error) === NOT_LET_IN || lacksTls(error)
      if (!isDeclined || (mode !== 'allow' && mode !== 'prefer')) throw error
      return this.#open(host, !usesTls).catch((second: unknown) => {
        throw usesTls ? failureOfBoth(error, second) : failureOfBoth(second, error)
      })
    }
  }

  async #open(host: Host, usesTls: boolean): Promise<Client> {
    const ssl = usesTls && (await tlsOf(this.#address))
    const config = { ...configOf(this.#address, this.#timeoutMs), ...host, ssl }
    const client = await openClient(config, this.#address.channel_binding === 'require')
    try {
      const { rows } = await client.query<{ why: string | null }>(`SELECT ${READ_ONLY} AS why`)
      if (rows[0]!.why !== null) throw new ReadOnly(rows[0]!.why)
      return client
    } catch (error) {
      destroy(client)
      throw error
    }
  }
}

/** Makes one error of two attempts. Either may have the real reason, such as a role that may not log in. */
function failureOfBoth(withTls: unknown, without: unknown): unknown {
  if (withTls instanceof ReadOnly) return withTls
  const [first, second] = [reasonOf(withTls), reasonOf(without)]
  if (without instanceof ReadOnly || lacksTls(withTls) || first === second) return without
  return new Error(`with TLS: ${first}; without TLS: ${second}`, { cause: withTls })
}

function configOf(address: Address, timeoutMs: number): ClientConfig {
  const { user, password, dbname: database, options, application_name, sslnegotiation } = address
  const { fallback_application_name = 'skerry', channel_binding = 'disable' } = address
  return {
    ...{ user, password, database, options, application_name, fallback_application_name },
    ...{ sslnegotiation, enableChannelBinding: channel_binding !== 'disable' },
    connectionTimeoutMillis: Number(address.connect_timeout) * 1000 || timeoutMs,
    query_timeout: timeoutMs,
    keepAlive: address.keepalives !== '0',
    keepAliveInitialDelayMillis: Number(address.keepalives_idle ?? 0) * 1000,
  } as ClientConfig
}

/** Reads the files for each connection, so that a renewed certificate needs no restart. */
async function tlsOf(address: Address): Promise<ConnectionOptions> {
  const { sslmode, sslrootcert, sslcert, sslkey, sslcrl, sslpassword } = address
  const files = [sslrootcert === 'system' ? undefined : sslrootcert, sslcert, sslkey, sslcrl]
  const [ca, cert, key, crl] = await Promise.all(
    files.map(async (file) => (file === undefined ? undefined : readFile(file))),
  )
  return {
    ...{ ca, cert, key, crl, passphrase: sslpassword },
    minVersion: (address.ssl_min_protocol_version ?? 'TLSv1.2') as SecureVersion,
    maxVersion: (address.ssl_max_protocol_version ?? 'TLSv1.3') as SecureVersion,
    rejectUnauthorized: sslmode.startsWith('verify') || (sslmode === 'require' && ca !== undefined),
    ...(sslmode !== 'verify-full' && { checkServerIdentity: () => undefined }),
  }
}

/** The SQLSTATE of an error. */
export function codeOf(error: unknown): string {
  return String((error as { code?: unknown }).code)
}
