/** True if the names differ only by case, or by one inserted, missing or wrong character. */
export function isTypoOf(typed: string, name: string): boolean {
  return typed.length > 1 && isOneOff(typed.toLowerCase(), name.toLowerCase())
}

function isOneOff(typed: string, name: string): boolean {
  const [restA, restB] = fromFirstDifference(typed, name)
  return [restA, restA.slice(1)].some((left) => left === restB || left === restB.slice(1))
}

function fromFirstDifference(a: string, b: string): [string, string] {
  let start = 0
  while (start < a.length && a[start] === b[start]) start++
  return [a.slice(start), b.slice(start)]
}
