import { skerryError } from '../../../core/errors.ts'
import type { FormerEpoch, Identity } from '../../../store/epochs/identity.ts'

/** The only format that a store on Redis has had. */
const FORMAT = 2

/** The hash `head` of a store on Redis. */
export interface Head {
  readonly identity: Identity
  readonly seq: number
  /** The highest timestamp that any server has issued. */
  readonly mark: bigint
  /** True if a server has taken the lease and not given it back. It may have crashed since. */
  readonly isLeased: boolean
  /** Differs after each heartbeat, change of the lease, and commit of entries, horizons or withheld versions. */
  readonly revision: string
}

const REVISION_FIELDS = ['holder', 'term', 'beat', 'epoch', 'seq', 'released', 'remains']

/**
 * Parses the fields of the hash; undefined if they are not those of a store.
 * @throws SKERRY_DATA_DIR_NEWER
 */
export function parseHead(fields: Readonly<Record<string, string>>): Head | undefined {
  const { format, nodeId, epoch, seq, mark, holder } = fields
  if (!format || !nodeId || !epoch || !seq || !mark) return undefined
  if (Number(format) > FORMAT) throw skerryError('DATA_DIR_NEWER', Number(format), FORMAT)
  // A store whose epoch was never renewed lacks the last two.
  const { runs = '', formerly = '', acknowledgedTo = '0' } = fields
  return {
    identity: {
      nodeId,
      epoch,
      runs: parseRuns(runs),
      formerly: formerly.split(' ').filter(Boolean).map(parseFormerEpoch),
      acknowledgedTo: Number(acknowledgedTo),
    },
    seq: Number(seq),
    mark: BigInt(mark),
    isLeased: Boolean(holder),
    revision: REVISION_FIELDS.map((name) => fields[name]).join(),
  }
}

/** Parses a list of `<id>:<first sequence number>`, separated by spaces or commas. */
function parseRuns(text: string): Identity['runs'] {
  return Array.from(text.matchAll(/([^ ,:]+):(\d+)/g), ([, id, firstSeq]) => ({
    id: id!,
    firstSeq: Number(firstSeq),
  }))
}

/** Parses `<epoch>` or `<epoch>=<last sequence number>=<runs>`. */
function parseFormerEpoch(text: string): FormerEpoch {
  const [epoch = '', seq, runs] = text.split('=')
  if (runs === undefined) return { epoch }
  return { epoch, ending: { runs: parseRuns(runs), seq: Number(seq) } }
}
