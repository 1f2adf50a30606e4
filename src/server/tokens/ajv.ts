import { Ajv } from 'ajv'

/**
 * Compiles the built-in schemas. They are constants, so no start pays for compiling the meta-schema to check them.
 * Unknown keywords and values of a wrong type are still errors.
 */
export const ajv = new Ajv({ meta: false, validateSchema: false, allowUnionTypes: true })
