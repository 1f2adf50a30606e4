/** The pseudo-path under which nodes report their version of the web app that `--app` serves. */
export const APP_PATH = '_skerry/app'

/** A program's report that it has applied a setting (an entry with configuration), or refuses it. */
export interface Applied {
  /**
   * The version of the setting that the program applied or refused. Give the entry's timestamp, or the `version` field
   * of its data. The timestamp is the later of `created` and `updated`. Default: the version stored now.
   */
  readonly version?: bigint | number | string | undefined
  /** The reason why the program refuses to apply the reported version of the setting. */
  readonly error?: string | undefined
  /** True once the applied setting has taken effect, for programs that activate a setting after applying it. */
  readonly inUse?: boolean | undefined
}
