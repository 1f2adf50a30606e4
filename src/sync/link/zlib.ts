import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { Zlib } from './compression.ts'

/** Node's zlib, used synchronously so that frames keep their order. */
export const nodeZlib: Zlib = {
  deflate: (bytes, dictionary) => deflateRawSync(bytes, { dictionary }),
  inflate: (bytes, dictionary, maxOutputLength) =>
    inflateRawSync(bytes, { dictionary, maxOutputLength }),
}
