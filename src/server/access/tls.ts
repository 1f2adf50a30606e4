import { readFile } from 'node:fs/promises'
import type { Server } from 'node:https'
import {
  type ConnectionOptions,
  createSecureContext,
  getCACertificates,
  type SecureContextOptions,
} from 'node:tls'
import type { Env } from '../../core/env.ts'
import { messageOf, skerryErrorFrom } from '../../core/errors.ts'
import { decodeText } from '../../runtime/decoding.ts'
import type { Logger } from '../log.ts'
import { WatchedFiles } from './watch.ts'

/** The certificate and trusted CAs for calls to other nodes; read anew for each connection. */
export type PeerTls = () => SecureContextOptions

/** The TLS certificate of a node, as PEM files. */
export interface TlsOptions {
  /** The certificate, followed by its chain. */
  readonly cert: string
  /** The certificate's private key. */
  readonly key: string
  /** The file of the CAs that sign client certificates. Calls to other nodes trust them too. Default: Node.js's CAs. */
  readonly ca?: string
  /** Requires clients to present a certificate signed by a CA in the option `ca` (mutual TLS). Default false. */
  readonly requestClientCertificate?: boolean
}

const MIN_VERSION = 'TLSv1.2'

/** Loads the server's certificate, and reloads it when its files change. */
export class Certificates extends WatchedFiles {
  readonly #options: TlsOptions
  #context: SecureContextOptions = {}
  #clientOptions: SecureContextOptions | undefined
  #server: Server | undefined

  constructor(options: TlsOptions, env: Env, logger: Logger) {
    const files = [options.cert, options.key, options.ca].filter((file) => file !== undefined)
    const read = 'the certificate was read again'
    super(files, env, logger, { read, unread: 'the certificate', label: 'certificate: ' })
    this.#options = options
  }

  /** @throws SKERRY_OPTION_INVALID if the files can't be read, or don't belong together */
  static open(options: TlsOptions, env: Env, logger: Logger): Promise<Certificates> {
    return new Certificates(options, env, logger).start((error) =>
      skerryErrorFrom(error, 'OPTION_INVALID', 'tls', options.cert, messageOf(error)),
    )
  }

  get serverOptions() {
    const requestCert = this.#options.requestClientCertificate === true
    return { ...this.#context, requestCert, rejectUnauthorized: requestCert }
  }

  /** TLS options for calls to other nodes. The server certificate doubles as the client certificate. */
  get clientOptions(): SecureContextOptions {
    return (this.#clientOptions ??= clientOptionsOf(this.#context))
  }

  /** Applies reloaded certificates to this server's new connections; open ones are unaffected. */
  follow(server: Server): void {
    this.#server = server
  }

  protected async load(): Promise<void> {
    const { cert, key, ca } = this.#options
    const [certPem, keyPem, caPem] = await Promise.all([
      pemOf(cert),
      pemOf(key),
      ca === undefined ? undefined : pemOf(ca),
    ])
    const context: SecureContextOptions = {
      cert: certPem,
      key: keyPem,
      minVersion: MIN_VERSION,
      ...(caPem !== undefined && { ca: caPem }),
    }
    // Throws if certificate and key don't match.
    createSecureContext(context)
    this.#context = context
    this.#clientOptions = undefined
    this.#server?.setSecureContext(context)
  }
}

/**
 * Parses the certificates once for all calls, since Node's own CAs take tens of milliseconds. The texts stay in the
 * options, where agents tell their pools of connections apart by them.
 */
function clientOptionsOf(own: SecureContextOptions): ConnectionOptions {
  // Peers may also have publicly trusted certificates.
  const ca = own.ca === undefined ? undefined : [...getCACertificates(), own.ca as string]
  return { ...own, secureContext: createSecureContext({ ...own, ca }) }
}

/** Reads a PEM file and drops its byte order mark, which OpenSSL rejects. */
async function pemOf(file: string): Promise<string> {
  const bytes = await readFile(file)
  try {
    return decodeText(bytes)
  } catch (error) {
    throw skerryErrorFrom(error, 'FILE_FAILED', file, messageOf(error))
  }
}
