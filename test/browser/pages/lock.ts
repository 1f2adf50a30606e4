// A page of frozen.long.test.ts: `hold` resolves once the page has a lock, which it keeps for good.
import { withLock } from '../../../src/client/offline/tabs.ts'
import { system } from '../../../src/client/system.ts'

function hold(): Promise<void> {
  return new Promise((held) => {
    void withLock(system, 'files', new AbortController().signal, (isLost) => {
      Object.assign(globalThis, { isLost })
      held()
      return new Promise(() => undefined)
    })
  })
}

Object.assign(globalThis, { hold })
