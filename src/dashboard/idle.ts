const CHECK_INTERVAL_MS = 30_000
const INPUT_EVENTS = ['pointerdown', 'pointermove', 'keydown', 'wheel', 'input']

/** Calls `onIdle` once the page has had no input for `limitMs`. Returns a function that cancels this. */
export function watchIdle(limitMs: number, onIdle: () => void): () => void {
  let lastInputMs = Date.now()
  const check = (): void => {
    if (Date.now() - lastInputMs < limitMs) return
    cancel()
    onIdle()
  }
  const onInput = (): void => {
    // Timers stand still while a computer sleeps.
    check()
    lastInputMs = Date.now()
  }
  const timer = setInterval(check, CHECK_INTERVAL_MS)
  const cancel = (): void => {
    clearInterval(timer)
    for (const type of INPUT_EVENTS) removeEventListener(type, onInput, true)
  }
  for (const type of INPUT_EVENTS) addEventListener(type, onInput, { capture: true, passive: true })
  return cancel
}
