import { Translator } from '../../../core/merge/migration/translation.ts'
import { listHiddenWithin } from '../../../core/protocol/hidden-fields.ts'
import { clientError } from '../../error.ts'
import type { OfflineHost } from '../host.ts'

// Sharing all of the device's imports keeps bundlers from splitting the client's first download into more chunks.
export { Device } from './device.ts'

/** A client with the option `migrations` loads this beside its device, so that no other downloads the rule. */
export function addTranslator(host: OfflineHost): void {
  const refuse = (why: string): never => {
    throw clientError('CLIENT_OPTION_INVALID', 'migrations', why)
  }
  const listHidden = (path: string) => listHiddenWithin(host.status.state.hidden, path)
  host.translator = new Translator(host.migrations!, refuse, listHidden)
}
