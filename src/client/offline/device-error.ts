import { deviceErrors } from '../../core/errors/device.ts'
import { errorsOf } from '../error.ts'

export const deviceError = errorsOf(deviceErrors)
