import { expect, test } from 'vitest'
import { resolveOptions } from '../../src/assembly/options.ts'
import type { StoreOpener } from '../../src/store/opener.ts'
import { openVolume } from '../support/volume.ts'

test('the option store refuses an opener that has no place for files', () => {
  const open = () => Promise.reject(new Error('a check of options opens no store'))
  expect(() => resolveOptions({ store: { open, openVolume } })).not.toThrow()
  expect(() => resolveOptions({ store: { open } as unknown as StoreOpener })).toThrow(
    'postgresStore',
  )
})
