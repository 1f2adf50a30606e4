import { useRef } from 'preact/hooks'
import type { Member } from '../cluster/status.ts'
import type { KnownConsumers } from '../../core/fleet/consumers.ts'
import { countOf, counted } from '../../features/status/format.ts'
import { CopyEvents } from '../fleet/items.tsx'
import { Facts, Failure, Panel, Table } from '../parts.tsx'
import { useLoaded } from '../poll.ts'
import { usePermissions } from '../permissions.ts'
import { bodyOf, type Session } from '../session.ts'
import type { ViewProps } from '../status.ts'
import { momentMs, shortMoment } from '../time.ts'
import { Consumers } from './consumers.tsx'
import { EventCurve, LatestEvents } from './latest.tsx'

const MAX_LISTED = 100

interface UnderReplicatedEvent {
  readonly key: string
  readonly holders: readonly string[]
  readonly missing: number
  readonly reason: string
  readonly sinceMs: number
}

interface EventsStatus extends KnownConsumers {
  readonly peers: number
  readonly refilling?: boolean
  readonly refillingPeers?: readonly string[]
  readonly restoring?: boolean
  readonly inFlight: number
  readonly hints: number
  readonly underReplicated: number
  readonly handedOff: number
  readonly conflicts: number
  readonly errors: number
  readonly puts: Readonly<Record<string, number>>
  readonly repair: Readonly<Record<string, number>>
  /**
   * The oldest event's time, and the nodes that block the deletion of expired events. Absent on
   * nodes running Skerry 0.1.
   */
  readonly log?: { readonly oldestMs?: number; readonly waitingFor: readonly string[] }
}

declare module '../status.ts' {
  interface Status {
    readonly events?: EventsStatus
  }
}

export function Events(props: ViewProps) {
  const { session, status, tick } = props
  const events = status.events!
  const isAdmin = usePermissions().may('admin')
  const { underReplicated, puts, repair } = events
  const { acknowledged = 0, ...failed } = puts
  const rate = useRate(acknowledged)
  const failures = Object.values(failed).reduce((sum, count) => sum + count, 0)
  return (
    <>
      <section class="panel" aria-labelledby="events-title">
        <h2 class="verdict" id="events-title">
          {verdictOn(events)}
        </h2>
        <p class="quiet">What this node took in, since it started.</p>
        <Facts
          facts={[
            ['Events a minute', rate === undefined ? 'counting…' : countOf(Math.round(rate))],
            ['Events', countOf(acknowledged)],
            ['Refused or too late', countOf(failures)],
            ['On their way', countOf(events.inFlight)],
            ['Kept for nodes that are away', countOf(events.hints)],
            ['Copies made by repair', countOf(repair['copied'] ?? 0)],
            ...(events.log?.oldestMs === undefined
              ? []
              : [['Oldest event', shortMoment(events.log.oldestMs)] as const]),
          ]}
        />
        <EventCurve session={session} />
      </section>
      <Consumers id={status.id} events={events} />
      {underReplicated > 0 && <UnderReplicated {...props} />}
      {isAdmin && <LatestEvents {...{ session, tick }} />}
      <Places members={status.cluster?.members ?? []} />
    </>
  )
}

function verdictOn(events: EventsStatus): string {
  const { underReplicated, refilling, refillingPeers, restoring } = events
  if (underReplicated > 0)
    return `${counted(underReplicated, 'event has', 'events have')} too few copies`
  if (refilling || refillingPeers || restoring) return 'Copies of events are being restored'
  return 'Every event is on as many nodes as it should be'
}

function Places({ members }: { members: readonly Member[] }) {
  const places = new Map<string, Member[]>()
  for (const member of members) {
    const place = JSON.stringify([member.region, member.zone])
    places.set(place, [...(places.get(place) ?? []), member])
  }
  return (
    <Panel title="Places">
      <Table label="Places" heads={['Region', 'Zone', 'Nodes']}>
        {[...places].sort().map(([place, here]) => {
          const [{ region, zone }] = here as [Member]
          return (
            <tr key={place}>
              <th scope="row">{region || 'not set'}</th>
              <td>{zone || 'not set'}</td>
              <td>{here.map(({ id }) => id).join(', ')}</td>
            </tr>
          )
        })}
      </Table>
    </Panel>
  )
}

function UnderReplicated({ session, status, tick }: ViewProps) {
  const { underReplicated } = status.events!
  const { value, error } = useLoaded(() => loadUnderReplicated(session), [session, tick])
  return (
    <Panel title="Too few copies">
      <p>
        Copies are made by themselves once enough nodes are there.{' '}
        <CopyEvents session={session} action="Copy them now" />
      </p>
      {error && <Failure error={error} />}
      {value !== undefined && value.length > 0 && (
        <Table label="Too few copies" heads={['Event', 'On', 'Lacks', 'Reason', 'Since']}>
          {value.map(({ key, holders, missing, reason, sinceMs }) => (
            <tr key={key}>
              <th scope="row">
                <code>{key}</code>
              </th>
              <td>{holders.join(', ')}</td>
              <td>{missing}</td>
              <td class="wide">{reason}</td>
              <td>{momentMs(sinceMs)}</td>
            </tr>
          ))}
        </Table>
      )}
      {underReplicated > MAX_LISTED && (
        <p class="quiet">
          The first {MAX_LISTED} of {underReplicated}.
        </p>
      )}
    </Panel>
  )
}

/** Reads the first under-replicated events, and cancels the rest of the response. */
async function loadUnderReplicated(session: Session): Promise<readonly UnderReplicatedEvent[]> {
  const response = await session.request('_skerry/events/under-replicated')
  const lines = await bodyOf(response, () => firstLines(response, MAX_LISTED))
  return lines.map((line) => JSON.parse(line) as UnderReplicatedEvent)
}

async function firstLines(response: Response, limit: number): Promise<string[]> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  const lines: string[] = []
  let rest = ''
  while (lines.length < limit) {
    const { done, value = '' } = await reader.read()
    if (done) break
    const parts = (rest + value).split('\n')
    rest = parts.pop()!
    lines.push(...parts)
  }
  await reader.cancel()
  return lines.slice(0, limit)
}

const WINDOW_MS = 60_000

/** Minimum observation time before a rate is shown. */
const LEAST_MS = 4000

interface Sample {
  readonly atMs: number
  readonly count: number
}

/** Measures a counter's growth per minute, over the last minute. Undefined for the first few seconds. */
function useRate(count: number): number | undefined {
  const samples = useRef<readonly Sample[]>([])
  const atMs = Date.now()
  const last = samples.current.at(-1)
  // A count falls when its node restarts.
  const before = last === undefined || last.count > count ? [] : samples.current
  samples.current = [...before.filter((one) => atMs - one.atMs <= WINDOW_MS), { atMs, count }]
  const first = samples.current[0]!
  const pastMs = atMs - first.atMs
  return pastMs < LEAST_MS ? undefined : ((count - first.count) * WINDOW_MS) / pastMs
}
