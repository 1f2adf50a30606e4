import { defineConfig } from 'vitest/config'
import everyChange from '../../vitest.config.ts'

/** Runs `day.ts` alone, since it waits for alerts in real time. */
export default defineConfig({
  test: { ...everyChange.test, include: ['test/operation/day.ts'], disableConsoleIntercept: true },
})
