/** The JSON Schema libraries. They are the heaviest dependencies, so they load only if a schema is configured. */
export { Ajv } from 'ajv'
export { Ajv2020 } from 'ajv/dist/2020.js'
export { default as formats } from 'ajv-formats'
