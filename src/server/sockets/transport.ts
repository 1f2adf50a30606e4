import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { type ClientOptions, WebSocket } from 'ws'
import type { Env } from '../../core/env.ts'
import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { upgradeError } from '../../core/upgrade.ts'
import { certificateCheck, PROXY_CREDENTIALS, PROXY_RULES } from '../../core/connection-advice.ts'
import { proxyAgent, proxyRemark } from '../../runtime/proxy.ts'
import type { Channel, Transport } from '../../sync/protocol/transport.ts'
import { LINK_PATH, linkUrl } from '../http/address.ts'
import { MAX_FRAME_BYTES } from '../../sync/protocol/frame.ts'
import { SocketChannel } from './channel.ts'
import { RENEWAL_HEADER, renewTokens } from './renewal.ts'
import type { PeerHeaders } from '../trust/credentials.ts'
import type { PeerTls } from '../access/tls.ts'
import { reasonOf } from '../../core/reason.ts'

/** The timeout for the WebSocket handshake with a peer. */
const HANDSHAKE_TIMEOUT_MS = 10_000

/** The settings that an error advises checking if the address is not at fault. */
const CREDENTIALS = 'the token or the cluster secret'
const CHECKS: Readonly<Record<string, string>> = {
  SKERRY_UNAUTHENTICATED: CREDENTIALS,
  SKERRY_FORBIDDEN: CREDENTIALS,
  HTTP_401: CREDENTIALS,
  HTTP_403: PROXY_RULES,
  HTTP_407: PROXY_CREDENTIALS,
}

/**
 * Opens links to other nodes as WebSockets.
 * @param headersFor makes this node's credentials
 * @param tls the certificate and CAs for https and wss addresses
 */
export function socketTransport(headersFor: PeerHeaders, env: Env, tls?: PeerTls): Transport {
  return {
    /** @throws SKERRY_PEER_UNREACHABLE if the connection fails */
    async dial(address: string): Promise<Channel> {
      const url = linkUrl(address)
      if (url === undefined) throw skerryError('PEER_UNREACHABLE', address, 'it is not an address')
      const agent = await proxyAgent(new URL(url))
      const headers = headersOf(headersFor, url)
      const { authorization = '' } = headers
      return open(url, address, { ...tls?.(), headers, agent }, (socket) => {
        if (!/^bearer /i.test(authorization)) return
        renewTokens(socket, env, authorization, () => headersOf(headersFor, url)['authorization'])
      })
    },
  }
}

function headersOf(headersFor: PeerHeaders, address: string): Readonly<Record<string, string>> {
  try {
    return headersFor({ url: address, method: 'GET', path: `/${LINK_PATH}` })
  } catch (error) {
    throw skerryErrorFrom(error, 'PEER_UNREACHABLE', address, messageOf(error), CREDENTIALS)
  }
}

/** Opens a WebSocket to a peer. Calls `renewable` if the peer accepts new access tokens on an open connection. */
function open(
  url: string,
  address: string,
  shown: ClientOptions,
  renewable: (socket: WebSocket) => void,
): Promise<Channel> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, {
      ...shown,
      perMessageDeflate: false,
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      maxPayload: MAX_FRAME_BYTES,
      // Use a zero mask: masking protects proxies from browser scripts, and only costs time between nodes.
      generateMask: (mask) => mask.fill(0),
    })
    const failed = (error: Error, toCheck = certificateCheck(error)): void => {
      const why = reasonOf(error) + proxyRemark(new URL(url))
      reject(skerryErrorFrom(error, 'PEER_UNREACHABLE', address, why, toCheck))
    }
    socket.once('error', failed)
    socket.once('unexpected-response', (_request, response: IncomingMessage) => {
      void upgradeError(response).then((error) => {
        failed(error, CHECKS[error.code])
        socket.terminate()
      })
    })
    let stream: Duplex
    socket.once('upgrade', (response) => {
      stream = response.socket
      if (response.headers[RENEWAL_HEADER] !== undefined) renewable(socket)
    })
    socket.once('open', () => {
      const channel = new SocketChannel(socket, stream)
      socket.off('error', failed)
      resolve(channel)
    })
  })
}
