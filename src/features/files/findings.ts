import type { Diagnosis, Finding, OnlyHere } from '../../core/fleet/findings.ts'
import { counted, sizeWords } from '../../core/fleet/format.ts'
import type { FileContext } from './context.ts'
import type { RefusedTransfer } from './courier.ts'
import type { Fact } from './ledger.ts'
import { lostFiles, unattachedFiles } from './losses.ts'

/** The most entries that a finding lists. */
const MAX_NAMED = 5

const REMEDIES: Readonly<Record<string, string>> = {
  SKERRY_FILE_TOO_LARGE: 'Raise --max-file-bytes at the leader.',
  SKERRY_FILES_FULL: 'Make room on the disk of the leader.',
  SKERRY_FORBIDDEN: 'Give this node the permissions write and delete on the path, at the leader.',
  SKERRY_FILE_DAMAGED: 'Its bytes are damaged on this node: put the file again.',
  SKERRY_FILE_FAILED: 'Its bytes are gone from this node, or a disk fails: put the file again.',
}

const RETRIES = 'The node tries again at each new link, and at least once an hour.'

/** The delivery state of the files that this node has yet to send to its leaders. */
export interface Deliveries {
  /** Returns the code of the error for which an owed file waits, if any. */
  obstacle(owed: Fact): string | undefined
  /** True while it is not known yet which files a new or restored leader lacks. */
  readonly isOffering: boolean
}

/** Reports the files that the leader lacks, and why some of them don't get there. */
export function diagnoseFiles(context: FileContext, deliveries: Deliveries): Diagnosis {
  const { ledger, store, goesUp } = context
  const unsent = new Map<string, number>()
  const stuck = new Map<string, { readonly path: string; readonly code: string }>()
  for (const fact of ledger.open.values()) {
    const { kind, file, path = '', size = 0 } = fact
    if (!goesUp(path)) continue
    // A new reference is a claim for a moment, before its file is owed.
    if (kind === 'claim' && !fact.isPassedOn && !unsent.has(file)) unsent.set(file, 0)
    if (kind !== 'owed' || fact.owner !== undefined) continue
    unsent.set(file, size)
    const code = deliveries.obstacle(fact)
    if (code !== undefined) stuck.set(file, { path, code })
  }
  const bytes = [...unsent.values()].reduce((sum, size) => sum + size, 0)
  const onlyHere: OnlyHere[] = []
  if (unsent.size > 0)
    onlyHere.push({
      what: `${counted(unsent.size, 'file')} of ${sizeWords(bytes)}`,
      ...(stuck.size === unsent.size && { stays: true }),
    })
  else if (deliveries.isOffering) onlyHere.push({ what: 'files that were not compared yet' })
  const [first] = stuck.values()
  if (first === undefined) return { onlyHere }
  const finding: Finding = {
    ...{ kind: 'files', urgency: 'now', node: store.nodeId, paths: [first.path] },
    says: `has ${counted(stuck.size, 'file')} that its leader does not get: ${first.code} at ${first.path}.`,
    advice: `${REMEDIES[first.code] ?? 'The log has the reason.'} ${RETRIES}`,
  }
  return { findings: [finding], onlyHere }
}

/** Reports the files that have no second copy, since their transfer to or from an equal peer fails. */
export function diagnoseRefusals(
  { store }: FileContext,
  peer: string,
  refused: readonly RefusedTransfer[],
): Finding[] {
  const [first] = refused
  if (first === undefined) return []
  const { code, fact } = first
  const files = new Set(refused.map((one) => one.fact.file))
  const receiver = fact.kind === 'wanted' ? store.nodeId : peer
  const remedies: Readonly<Record<string, string>> = {
    SKERRY_FILE_TOO_LARGE: `Raise --max-file-bytes at ${receiver}.`,
    SKERRY_FILES_FULL: `Make room on the disk of ${receiver}, or narrow its --keep-files.`,
  }
  const finding: Finding = {
    kind: 'files',
    urgency: 'now',
    node: store.nodeId,
    paths: [fact.path!],
    says: `can't exchange ${counted(files.size, 'file')} with its peer ${peer}: ${code} at ${fact.path}.`,
    advice: `${remedies[code] ?? 'The logs of both have the reason.'} ${RETRIES}`,
  }
  return [finding]
}

/** Reports the files that this node has lost, and that no peer has sent back. */
export function diagnoseLosses({ ledger, store }: FileContext): Finding[] {
  const lost = lostFiles(ledger)
  if (lost.length === 0) return []
  const { paths, list } = entriesOf(lost)
  const finding: Finding = {
    ...{ kind: 'lost-files', urgency: 'later', node: store.nodeId, paths },
    says: `has lost ${counted(lost.length, 'file')} that no linked node has sent back, of ${list}.`,
    advice:
      'Put each again by skerry file put FILE --path PATH, or take its reference out of the entry. The manifest of a new backup lists them all.',
  }
  return [finding]
}

/** Reports the references that got no file: first those whose bytes are here, then the others. */
export function diagnoseUnattached({ ledger, store }: FileContext): Finding[] {
  const all = unattachedFiles(ledger)
  const denied = all.filter(({ source }) => source !== undefined)
  const overdue = all.filter(({ source }) => source === undefined)
  return [denied, overdue].flatMap((facts): Finding[] => {
    if (facts.length === 0) return []
    const { paths, list } = entriesOf(facts)
    const { path, file, source } = facts.find((fact) => fact.path === paths[0])!
    const cause = source ? 'had no permission for the file' : 'has not sent the file'
    const remedy = source
      ? `If the readers of ${path} may see the file of ${source}, run skerry file attach PATH ${file}.`
      : 'Connect the device that has the file, or run skerry file put FILE --path PATH.'
    const finding: Finding = {
      ...{ kind: 'unattached-files', urgency: 'later', node: store.nodeId },
      paths: source ? [...paths, source] : paths,
      says: `has ${counted(facts.length, 'reference')} whose writer ${cause}, in ${list}.`,
      advice: `${remedy} Otherwise take the reference out of the entry.`,
    }
    return [finding]
  })
}

function entriesOf(facts: readonly Fact[]): { paths: string[]; list: string } {
  const all = [...new Set(facts.map(({ path }) => path!))].sort()
  const paths = all.slice(0, MAX_NAMED)
  const more = all.length > paths.length ? ` and ${all.length - paths.length} more` : ''
  return { paths, list: paths.join(', ') + more }
}

/**
 * Counts the files of entries that are sent to no leader. Other peers have such a file only if they have fetched it.
 */
export async function auditFiles(context: FileContext): Promise<OnlyHere[]> {
  const { ledger, store, goesUp, isPulled } = context
  const paths = new Map<string, string>()
  await ledger.walk('attachment', async (facts) => {
    for (const { file, path = '' } of facts) {
      if (goesUp(path) || isPulled(path)) continue
      if ((await store.read(path))?.data?.includes(file)) paths.set(file, path)
    }
  })
  const [path] = paths.values()
  if (path === undefined) return []
  return [{ what: `${counted(paths.size, 'file')} that no leader gets`, path, stays: true }]
}
