// The only file that relies on private methods of ioredis. package.json admits only the versions with which the test of
// server names in `connection.long.test.ts` has passed.
import {
  type Redis,
  type RedisOptions as ClientOptions,
  type SentinelAddress,
  SentinelConnector,
} from 'ioredis'
import { named } from './tls.ts'

/** The methods of ioredis's connector that learn each host. Its types declare them private. */
const Connector = SentinelConnector as unknown as new (options: unknown) => {
  readonly options: ClientOptions
  connectToSentinel(address: SentinelAddress, options?: ClientOptions): Redis
  resolveMaster(sentinel: Redis): Promise<SentinelAddress | null>
}

/** Sends each sentinel and each master its own server name (SNI). The public options have only one name for all. */
export const NamingSentinelConnector = class extends Connector {
  override connectToSentinel(address: SentinelAddress, options?: ClientOptions): Redis {
    const { sentinelTLS } = this.options
    const tls = sentinelTLS && named(sentinelTLS, address.host)
    return super.connectToSentinel(address, { ...options, tls })
  }

  override async resolveMaster(sentinel: Redis): Promise<SentinelAddress | null> {
    const master = await super.resolveMaster(sentinel)
    return master && { ...named({}, master.host), ...master }
  }
} as unknown as ClientOptions['Connector']
