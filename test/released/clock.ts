import { onTestFinished, vi } from 'vitest'

const RealDate = Date

/** Lets `Date` run on from `nowMs` until the test ends. Better Auth and the client read it, so an `Env` would not do. */
export function startClockAt(nowMs: number): void {
  const offsetMs = nowMs - RealDate.now()
  const now = () => RealDate.now() + offsetMs
  const shifted = new Proxy(RealDate, {
    construct: (_, given) =>
      Reflect.construct(RealDate, given.length > 0 ? given : [now()]) as Date,
    get: (_, name): unknown => (name === 'now' ? now : Reflect.get(RealDate, name)),
  })
  vi.stubGlobal('Date', shifted)
  onTestFinished(() => void vi.unstubAllGlobals())
}
