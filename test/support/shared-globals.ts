import { afterAll, vi } from 'vitest'

// Files share a process. A fake that one leaves behind would hang whichever comes next, so its own file fails instead.
const NAMES = ['setTimeout', 'clearTimeout', 'setInterval', 'Date', 'performance', 'fetch'] as const
const real = NAMES.map((name) => [name, globalThis[name]] as const)

afterAll(() => {
  // Vitest does this after each file, even for restored spies. A spy on a fake timer then brings the fake back.
  vi.restoreAllMocks()
  const replaced = real.filter(([name, value]) => globalThis[name] !== value)
  if (replaced.length === 0) return
  Object.assign(globalThis, Object.fromEntries(replaced))
  throw new Error(`this file leaves a fake of ${replaced.map(([name]) => name).join(', ')}`)
})
