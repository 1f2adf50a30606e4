// The one door to merging and counts. No other file of `src` imports from this folder.

export {
  type Changes,
  changesOf,
  countStanding,
  edited,
  type Editor,
  floorFor,
  hasWrite,
  isSame,
  leavesOf,
} from './edit.ts'
export { pagesIn, withoutPages } from './encoding/head.ts'
export {
  assertPages,
  checksumOf,
  commonLength,
  concatenated,
  haveSameTallies,
  idRangesIn,
  ledgerIn,
  NO_PAGES,
  type Pages,
  pagesOf,
  rowWith,
  startsOf,
  talliesIn,
  tallyBytes,
} from './encoding/pages.ts'
export {
  flatCopy,
  inFormat4,
  isMergedOrigin,
  isWaiting,
  joinEntries,
  MAX_CHANGED_MEMBERS,
  MAX_MEMBERS_BYTES,
  MAX_MERGED_BYTES,
  membersFault,
  mergedEntry,
  stampOrigin,
  versionIn,
  wholeOrigin,
  wholeStamp,
} from './entries.ts'
export { sharedTuple } from './format-4/shared-tuple.ts'
export { inexactAfter, lossOf, ownLossOf } from './loss.ts'
export { foldBetween, recounted } from './recount.ts'
export { restampedVersion } from './restamp.ts'
export {
  type Amounts,
  amountsIn,
  applyAddition,
  type Edit,
  MAX_MEMBER_DEPTH,
} from './rule/addition.ts'
export { amountText, ONE } from './rule/amount.ts'
export { idRangesAround } from './rule/id-ranges.ts'
export {
  type AdditionRow,
  amountsOf,
  authorOf,
  FIRST_ROW_SLOT,
  isKeyed,
  isVoid,
  type Ledger,
} from './rule/ledger.ts'
export { dotted, isObject, MemberTree, namesOf, valuesOf, wayTo } from './rule/tree.ts'
export {
  countedKeys,
  doubtfulKeys,
  inDoubt,
  lastAssignment,
  lastChange,
  lastWrite,
  latestWithin,
  newestOf,
  type Stamped,
  type Version,
  withoutAdditions,
  withVoided,
} from './version.ts'
