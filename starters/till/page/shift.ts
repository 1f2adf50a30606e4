import { useSyncExternalStore } from 'react'

/** Who is at the till, in all its tabs. It is kept through a reload, since only the shop's node can check a password. */
interface Shift {
  cashier: string
  token: string
}

export function savedShift(): Shift | null {
  return JSON.parse(localStorage.shift ?? 'null')
}

export function saveShift(shift: Shift | null): void {
  localStorage.shift = JSON.stringify(shift)
  // The browser tells only the other tabs.
  dispatchEvent(new Event('storage'))
}

export function useCashier(): string | undefined {
  return useSyncExternalStore(subscribe, () => savedShift()?.cashier)
}

function subscribe(changed: () => void): () => void {
  // A page that returns by the back button has missed the events of its absence.
  const types = ['storage', 'pageshow']
  types.forEach((type) => addEventListener(type, changed))
  return () => types.forEach((type) => removeEventListener(type, changed))
}
