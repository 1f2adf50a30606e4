import { type Command, Option } from 'commander'
import { readFileSync } from 'node:fs'
import { createSecureContext, getCACertificates } from 'node:tls'
import { skerryError } from '../core/errors.ts'
import { decodeText } from '../runtime/decoding.ts'

export interface TlsFlags {
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly tlsCa?: string
}

export interface ClientTls {
  readonly cert?: string
  readonly key?: string
  /** The trusted authorities, including Node's defaults. */
  readonly ca?: readonly string[]
}

/** Adds the flags for TLS client certificates. Their environment variables are those of `skerry serve`. */
export function addTlsFlags(command: Command): Command {
  const cert = new Option('--tls-cert <file>', 'certificate to show to the node, in PEM')
  const key = new Option('--tls-key <file>', 'its private key')
  const ca = new Option('--tls-ca <file>', "authorities that the node's certificate may be from")
  return command
    .addOption(cert.env('SKERRY_TLS_CERT'))
    .addOption(key.env('SKERRY_TLS_KEY'))
    .addOption(ca.env('SKERRY_TLS_CA'))
}

/**
 * Reads the files named by the TLS flags; undefined without such flags.
 * @throws SKERRY_OPTION_INVALID if a file can't be read, or certificate and key don't match
 */
export function tlsOf({ tlsCert, tlsKey, tlsCa }: TlsFlags): ClientTls | undefined {
  if (tlsCert === undefined && tlsKey === undefined && tlsCa === undefined) return undefined
  if (tlsCert === undefined && tlsKey !== undefined) {
    throw skerryError('OPTION_INVALID', '--tls-cert', undefined, 'it is needed with --tls-key')
  }
  if (tlsKey === undefined && tlsCert !== undefined) {
    throw skerryError('OPTION_INVALID', '--tls-key', undefined, 'it is needed with --tls-cert')
  }
  const ca = tlsCa === undefined ? undefined : pem('--tls-ca', tlsCa, (text) => ({ ca: text }))
  const cert = tlsCert && pem('--tls-cert', tlsCert, (text) => ({ cert: text }))
  const key = tlsKey && pem('--tls-key', tlsKey, (text) => ({ cert, key: text }))
  return {
    ...(cert !== undefined && key !== undefined && { cert, key }),
    // The option `ca` replaces the CAs that Node trusts.
    ...(ca !== undefined && { ca: [...getCACertificates(), ca] }),
  }
}

/** Reads a PEM file, and validates it by making a TLS context. */
function pem(flag: string, file: string, used: (text: string) => object): string {
  try {
    const text = decodeText(readFileSync(file))
    createSecureContext(used(text))
    return text
  } catch (error) {
    throw skerryError('OPTION_INVALID', flag, file, (error as Error).message)
  }
}
