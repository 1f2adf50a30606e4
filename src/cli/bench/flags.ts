/** The hidden command that runs the baseline server of `skerry bench`. */
export const BARE_COMMAND = 'bench-bare'

export interface BenchFlags {
  readonly against?: string
  readonly token?: string
  readonly timeoutMs?: number
  readonly seconds: number
  readonly json?: true
}
