import type { ProbeOutcome } from './detector.ts'

export interface ProbeResult {
  readonly outcome: ProbeOutcome
  readonly status?: number
  /** Milliseconds until the response or the failure. */
  readonly tookMs: number
  readonly reason?: string
}

/** Runs health checks. The simulator has its own implementation. */
export interface Prober {
  /**
   * Runs one health check. Resolves within `timeoutMs`, and never rejects. A check interrupted by `close` counts as
   * failed.
   */
  probe(url: string, timeoutMs: number): Promise<ProbeResult>
  close(): void
}
