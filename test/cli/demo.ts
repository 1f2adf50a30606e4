export function pidsOf(stdout: string): number[] {
  return Array.from(stdout.matchAll(/ pid (\d+)/g), ([, pid]) => Number(pid))
}

export function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
