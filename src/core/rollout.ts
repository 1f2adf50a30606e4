/** The pseudo-path under which nodes report their version of the web app that `--app` serves. */
export const APP_PATH = '_skerry/app'

/** A program's report that it has applied a setting (an entry with configuration), or refuses it. */
export interface Applied {
  /**
   * The reported version: the later of the entry's `created` and `updated`, or the member `version`
   * of its data. Default: the current version, which may be newer than the one that the program has
   * read.
   */
  readonly version?: bigint | number | string | undefined
  /** The reason for refusing that version. */
  readonly error?: string | undefined
  /** True once the version takes effect, if that is later than applying it. */
  readonly inUse?: boolean | undefined
}

/** Returns the path of the entry that overrides a setting at one node during a trial (a canary release). */
export function trialPath(path: string, node: string): string {
  return `${path}@${node}`
}
