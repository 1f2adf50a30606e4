import { afterEach } from 'vitest'
import type { LoadProbe } from '../../src/client/platform.ts'
import { system } from '../../src/client/system.ts'

// A device that forgets to load a path takes its entry for missing. It may also swallow an error, so the test fails too.
const mistakes: Error[] = []

const probe: LoadProbe = {
  // TEST_PARTIAL=1 makes even the smallest storage leave its entries on the disk.
  partialFrom: process.env['TEST_PARTIAL'] ? 0 : undefined,
  onUnloaded(pattern) {
    const mistake = new Error(`a device uses '${pattern}' before it has loaded it`)
    mistakes.push(mistake)
    throw mistake
  },
}
Object.assign(system, { probe })

afterEach(() => {
  const [first] = mistakes.splice(0)
  if (first) throw first
})
