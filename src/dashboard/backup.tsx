import type { ComponentChildren } from 'preact'
import { describeBackup } from '../features/status/format.ts'
import type { FleetNode } from '../features/status/overview.ts'
import { momentMs } from './time.ts'

export interface BackupView {
  readonly state: string
  /** The state, with advice if there is no backup. */
  readonly sentence: ComponentChildren
  /** Set if the node has a finding on its backup. A folder can be broken while it lacks no write yet. */
  readonly tone: 'bad' | 'warn' | undefined
}

/** Describes a node's backup in the words of `skerry status`. */
export function viewBackup({ state, backup, findings = [] }: FleetNode): BackupView {
  // The last report of a disconnected node says nothing about its writes since.
  if (state !== 'linked' || backup === undefined)
    return { state: 'not known', sentence: 'not known', tone: undefined }
  const words = describeBackup(backup, (ms) => momentMs(ms).slice(0, -':00.000'.length))
  const finding = findings.find(({ kind }) => kind === 'backup')
  const tone = finding && (finding.urgency === 'now' ? 'bad' : 'warn')
  return { state: words[0], sentence: keepFlagsWhole(words.join('; ')), tone }
}

/** A line would otherwise break at the hyphens of a flag. */
function keepFlagsWhole(text: string) {
  return text.split(/(--\S+)/).map((part) =>
    part.startsWith('--') ? (
      <code key={part} class="unbroken">
        {part}
      </code>
    ) : (
      part
    ),
  )
}
