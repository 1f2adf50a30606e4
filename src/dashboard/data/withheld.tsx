import { useState } from 'preact/hooks'
import { countOf } from '../../features/status/format.ts'
import { Ask } from '../ask.tsx'
import { cut, elementsOf, fieldsOf, visiblePath } from '../json.ts'
import { Failure } from '../parts.tsx'
import { useLoaded } from '../poll.ts'
import { hashOf } from '../route.ts'
import type { Session } from '../session.ts'
import { dayAndTime } from '../time.ts'

const PREVIEW_CHARACTERS = 200

interface WithheldVersion {
  readonly path: string
  /** The peer that sent the version. */
  readonly peer: string
  readonly written: bigint
  /** The value as JSON text. */
  readonly data: string
  readonly replacesEvicted: boolean
}

/** The label and the consequence of each decision. */
const CHOICES = {
  deleted: [
    ['release', 'Restore', 'It is there again, on all nodes.'],
    ['drop', 'Delete', 'It is deleted on all nodes.'],
  ],
  evicted: [
    ['release', 'Overwrite', 'The stored entry is lost.'],
    ['drop', 'Discard', 'This version is lost, and the stored entry stays.'],
  ],
  evictedAndDeleted: [
    ['release', 'Delete', 'The stored entry is lost.'],
    ['drop', 'Keep', 'The stored entry stays.'],
  ],
} as const

type Decide = (how: 'release' | 'drop', paths: readonly string[]) => Promise<void>

export interface WithheldProps {
  readonly session: Session
  /** A value that changes with the list of withheld (quarantined) entry versions, so that the list reloads. */
  readonly change: unknown
}

export function Withheld({ session, change }: WithheldProps) {
  const [turn, setTurn] = useState(0)
  const { value, error } = useLoaded(() => withheldOf(session), [session, change, turn])
  const decide: Decide = async (how, paths) => {
    const body = JSON.stringify({ [how]: paths })
    await session.request('_skerry/withheld', { method: 'POST', body })
    setTurn((last) => last + 1)
  }
  const returned = value?.filter(({ replacesEvicted }) => !replacesEvicted) ?? []
  const replacing = value?.filter(({ replacesEvicted }) => replacesEvicted) ?? []
  const listOf = (versions: readonly WithheldVersion[]) => (
    <ul class="withheld">
      {versions.map((one) => (
        <WithheldItem key={one.path} one={one} decide={decide} />
      ))}
    </ul>
  )
  return (
    <section class="panel finder" aria-labelledby="withheld-title">
      <h2 id="withheld-title">Withheld</h2>
      {returned.length > 0 && (
        <p class="quiet">
          A node was away for longer than deletes are remembered, and brought these back. They may
          have been deleted meanwhile, so only that node shows them until you decide.
        </p>
      )}
      {error && <Failure error={error} />}
      {value?.length === 0 && <p>Nothing waits for a decision.</p>}
      {returned.length > 1 && <DecideAll all={returned} decide={decide} />}
      {listOf(returned)}
      {replacing.length > 0 && (
        <>
          <h3>At the paths of evicted entries</h3>
          <p class="quiet">
            A node wrote to these paths after evicting entries of that age. This node may have the
            only copy of the stored entry.
          </p>
          {listOf(replacing)}
        </>
      )}
    </section>
  )
}

function DecideAll({ all, decide }: { all: readonly WithheldVersion[]; decide: Decide }) {
  const paths = all.map(({ path }) => path)
  const count = countOf(paths.length)
  return (
    <div class="actions">
      <Ask
        title={`Restore all ${count}…`}
        question={`All ${count} are there again, on all nodes.`}
        yes="Restore all"
        no="Not now"
        act={() => decide('release', paths)}
      />
      <Ask
        title={`Delete all ${count}…`}
        question={`All ${count} are deleted on all nodes.`}
        yes="Delete all"
        no="Not now"
        act={() => decide('drop', paths)}
      />
    </div>
  )
}

function WithheldItem({ one, decide }: { one: WithheldVersion; decide: Decide }) {
  const { path, peer, written, data, replacesEvicted } = one
  const isDelete = replacesEvicted && data === 'null'
  const kind = isDelete ? 'evictedAndDeleted' : replacesEvicted ? 'evicted' : 'deleted'
  return (
    <li>
      <p>
        <code>{visiblePath(path)}</code>{' '}
        <span class="quiet">
          written {dayAndTime(Number(written / 1_000_000n))}, brought by {peer}
        </span>
      </p>
      {!isDelete && <p class="glimpse">{cut(data, PREVIEW_CHARACTERS)}</p>}
      {replacesEvicted && (
        <p>
          This would {isDelete ? 'delete' : 'overwrite'}{' '}
          <a href={hashOf({ tab: 'data', open: path })}>the stored entry</a>.
        </p>
      )}
      <div class="actions">
        {CHOICES[kind].map(([how, label, question]) => (
          <Ask
            key={how}
            title={`${label}…`}
            question={question}
            yes={label}
            no="Not now"
            act={() => decide(how, [path])}
          />
        ))}
      </div>
    </li>
  )
}

async function withheldOf(session: Session): Promise<WithheldVersion[]> {
  const answer = fieldsOf(await session.text('_skerry/withheld'))
  return elementsOf(answer.get('withheld') ?? '[]').map((text) => {
    const fields = fieldsOf(text)
    const textOf = (name: string): string => JSON.parse(fields.get(name) ?? '""') as string
    const [created, updated] = ['created', 'updated'].map((name) => BigInt(fields.get(name) ?? 0))
    return {
      path: textOf('path'),
      peer: textOf('peer'),
      written: created! > updated! ? created! : updated!,
      data: fields.get('data') ?? 'null',
      replacesEvicted: fields.has('replacesEvicted'),
    }
  })
}
