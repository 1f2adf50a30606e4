import { beforeAll, TestRunner } from 'vitest'

declare module 'vitest' {
  interface TaskMeta {
    /** The CPU time of a file's tests, without its imports and child processes. */
    cpuMs?: number
  }
}

// Measures each file for the reporter. Its duration would mostly tell how busy the machine is.
const { file } = TestRunner.getCurrentSuite()

beforeAll(() => {
  const before = process.cpuUsage()
  return () => {
    const { user, system } = process.cpuUsage(before)
    file.meta.cpuMs = (user + system) / 1000
  }
})
