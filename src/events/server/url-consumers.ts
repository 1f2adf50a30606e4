import { type Env, wallMs } from '../../core/env.ts'
import { messageOf } from '../../core/errors.ts'
import { type Message, ResponseError, ResponseTimeout } from '../../core/receiver.ts'
import { type Logger, warnOperator } from '../../server/log.ts'
import { invalid } from '../../server/options/kinds.ts'
import type { ByName } from '../../server/receivers/options.ts'
import type { Gate } from '../../store/gate.ts'
import { Receiver } from '../../server/receivers/receiver.ts'
import { startKey, type UrlOptions } from '../consumers/url-consumer.ts'
import type { UrlConsumerOptions } from './table.ts'

interface Resolved extends UrlOptions {
  readonly name: string
  readonly isShared: boolean
}

/** Below `handoverTimeoutMs`, so that a stop or a handover can wait for a request. A large event gets more. */
const TIMEOUT_MS = 15_000

/**
 * Checks the option `consumers` with its files, and gives each consumer its receiver.
 * @throws SKERRY_OPTION_INVALID
 */
export function resolveUrlConsumers(
  consumers: ByName<UrlConsumerOptions>,
  env: Env,
  logger: Logger,
  gate?: Gate,
): Resolved[] {
  return Object.entries(consumers).map(([name, given]) => {
    const option = `consumers.${name}`
    const { by, batchSize, deadLetterOn, shared: isShared = false, perNode } = given
    if (perNode && isShared) invalid(`${option}.perNode`, perNode, 'it needs shared: false')
    const receiver = new Receiver(option, { ...given, gate }, env, TIMEOUT_MS)
    const from = startKey(given.from, wallMs(env))
    if (from === undefined && given.from !== undefined)
      invalid(`${option}.from`, given.from, 'use start, now, an event key or an ISO 8601 time')
    if (by !== undefined && !isShared) {
      const message = `the consumer '${name}' is not shared, so 'by' is ignored and this node sends all events`
      warnOperator(logger, { consumer: name }, message)
    }
    const send = (message: Message) =>
      receiver.send(message).catch((error: unknown) => {
        if (error instanceof ResponseError) throw error
        // The log shows an error with its cause, which may repeat the URL.
        throw error instanceof ResponseTimeout
          ? new ResponseTimeout(error.message)
          : new Error(messageOf(error))
      })
    return {
      name,
      isShared,
      host: receiver.url.host,
      send,
      from,
      perNode,
      by,
      batchSize,
      deadLetterOn,
    }
  })
}
