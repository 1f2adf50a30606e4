import { documentErrors } from '../../core/errors/documents.ts'
import { errorsOf } from '../error.ts'

export const documentError = errorsOf(documentErrors)
