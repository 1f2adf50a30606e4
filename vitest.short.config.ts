import { defineConfig } from 'vitest/config'
import everyChange, { CHAOS, COSTLY } from './vitest.config.ts'

/** The files that `npm test` runs. */
export default defineConfig({ test: { ...everyChange.test, exclude: [...CHAOS, ...COSTLY] } })
