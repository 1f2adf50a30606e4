import type { Where } from '../core/query/options.ts'

/** The entries of a glob that meet conditions, for the option `keep` and for `sync.keep`. */
export interface KeptList<Glob extends string = string> {
  readonly glob: Glob
  readonly where?: Where | undefined
  /** True if the list is empty, instead of refused, for a user who may read no part of it. Default false. */
  readonly readable?: boolean | undefined
  /** The fields whose indexes the device stores, for fast reads after a reload. At most 8 in all lists. Default none. */
  readonly index?: readonly string[] | undefined
  /** False to fetch the entries' files only when the app reads them, unless another list wants them. Default true. */
  readonly files?: boolean | undefined
}
