/** The heaviest dependencies of a node, loaded only if a filter has a schema. */
export { Ajv } from 'ajv'
export { Ajv2020 } from 'ajv/dist/2020.js'
export { default as formats } from 'ajv-formats'
