import { encryptionErrors } from '../../../core/errors/encryption.ts'
import { errorsOf } from '../../error.ts'

export const encryptionError = /* @__PURE__ */ errorsOf(encryptionErrors)
