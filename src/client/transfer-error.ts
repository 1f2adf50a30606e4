import { transferErrors } from '../core/errors/transfers.ts'
import { errorsOf } from './error.ts'

export const transferError = /* @__PURE__ */ errorsOf(transferErrors)
