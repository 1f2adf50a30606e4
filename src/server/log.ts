import { inspect } from 'node:util'

/** The logger of a node; a pino logger fits. */
export interface Logger {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

/** Reports errors of timers and listeners: to the log, or without a logger as a process warning. */
export function faultsTo(logger: Logger | undefined): (error: unknown) => void {
  return (error) => {
    if (logger) logger.error({ err: error }, 'a listener or a timer failed; the node goes on')
    else process.emitWarning(error instanceof Error ? error : String(error))
  }
}

/** Reports a failure of which no caller learns the cause: to the log, or without a logger as a process warning. */
export function logAppError(
  logger: Logger | undefined,
  message: string,
  path: string,
  error: unknown,
): void {
  if (logger) logger.error({ err: error, path }, message)
  else warnProcess(`${message} at ${JSON.stringify(path)}: ${inspect(error)}`)
}

/** Warns of a risk to data: in the log, or without a logger as a process warning. */
export function warnOperator(logger: Logger | undefined, fields: object, message: string): void {
  if (logger && logger !== silent) logger.warn(fields, message)
  else warnProcess(message)
}

/** Emits a process warning with a code, so that programs can tell it from others. */
export function warnProcess(message: string): void {
  process.emitWarning(message, { code: 'SKERRY_WARNING' })
}

export const silent: Logger = { info() {}, warn() {}, error() {} }
