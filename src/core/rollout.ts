/** The path that a rollout uses for the app served with `--app`. */
export const APP_PATH = '_skerry/app'

/** A program's report on a setting. */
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

/** Returns the path that overrides a setting at one node during a trial. */
export function trialPath(path: string, node: string): string {
  return `${path}@${node}`
}
