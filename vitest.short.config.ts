import { defineConfig } from 'vitest/config'
import { builtSources } from './test/built.ts'
import everyChange, { CHAOS, COSTLY, GLOBAL_SETUP } from './vitest.config.ts'

/** The files that `npm test` runs. */
export default defineConfig({
  plugins: [builtSources],
  test: {
    ...everyChange.test,
    exclude: [...CHAOS, ...COSTLY],
    globalSetup: ['./test/install.ts', ...GLOBAL_SETUP, './test/memory-disk.ts'],
  },
})
