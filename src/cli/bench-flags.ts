/** The hidden command that serves the bare loop. */
export const BARE_COMMAND = 'bench-bare'

export interface BenchFlags {
  readonly against?: string
  readonly token?: string
  readonly timeoutMs?: number
  readonly seconds: number
  readonly json?: true
}
