import { refusalWords, sizeWords } from '../core/fleet/format.ts'
import { clockWords, followerWords } from '../features/status/verdict.ts'
import { counted, spanOf } from '../features/status/format.ts'
import { Facts, Failure, Keys, Panel, Pill, Table } from './parts.tsx'
import { shortIds } from './ids.ts'
import { visiblePath } from './json.ts'
import { hashOf } from './route.ts'
import { RequestError } from './session.ts'
import type { KeyLag, LinkStatus, PeerStatus, Status, SyncStatus, WaitingStatus } from './status.ts'
import { shortMoment } from './time.ts'
import { Traffic } from './traffic.tsx'

export function Sync({ status }: { status: Status }) {
  const { sync, refusedWrites, unshared = [] } = status
  return (
    <>
      {refusedWrites !== undefined && <Refused refused={refusedWrites} />}
      <Links sync={sync} />
      <Traffic traffic={sync.traffic} />
      <Relocation sync={sync} />
      <Decisions sync={sync} />
      {unshared.length > 0 && <Unshared unshared={unshared} />}
    </>
  )
}

/** A panel listing the entries that no other node receives, because their paths are not replicated. */
function Unshared({ unshared }: { unshared: NonNullable<Status['unshared']> }) {
  return (
    <Panel title="Outside the shared patterns">
      <Table label="Outside the shared patterns" heads={['Below', 'Entries', 'Such as', 'Meant']}>
        {unshared.map(({ below, count, path, nearest }) => (
          <tr key={below}>
            <th scope="row">{below === '' ? 'others' : visiblePath(below)}</th>
            <td>{count.toLocaleString()}</td>
            <td>
              <code>{visiblePath(path)}</code>
            </td>
            <td>{nearest !== undefined && <code>{nearest}?</code>}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  )
}

/** Lists the clients that still hold undelivered writes because this node rejected them. */
function Refused({ refused: { count, named } }: { refused: NonNullable<Status['refusedWrites']> }) {
  if (count === 0) return null
  return (
    <Panel title="Refused writes on clients">
      <Table
        label="Refused writes on clients"
        heads={['Client', 'Writes', 'The oldest', 'Why', 'Device']}
      >
        {named.map(({ client, count: writes, path, device, ...cause }, at) => (
          <tr key={at}>
            <th scope="row">{client === '' ? 'without a name' : client}</th>
            <td>{writes.toLocaleString()}</td>
            <td>
              <code>{visiblePath(path)}</code>
            </td>
            <td>{refusalWords(cause)}</td>
            <td>{device && <code>{device}</code>}</td>
          </tr>
        ))}
      </Table>
      <p>
        They are delivered automatically once permissions, filters or schemas let them through. A
        patch of a deleted or missing entry needs that entry back, or its user must discard it. If a
        device won’t come back, run <code>skerry refused --dismiss DEVICE</code>.
      </p>
    </Panel>
  )
}

const HEADS = ['Node', 'State', 'Shares', 'Lacks', 'Clock', 'Sent', 'Received']

/** Lists the known peers, each with the state of its replication connection. */
function Links({ sync: { links, waiting, peers } }: { sync: SyncStatus }) {
  const strangers = links.filter(({ peer }) => peers.every((known) => known.peer !== peer))
  return (
    <Panel title="Links">
      {links.length + waiting.length + peers.length === 0 && (
        <p class="quiet">This node is linked with nobody.</p>
      )}
      {links.length + peers.length > 0 && (
        <Table label="Links" heads={HEADS}>
          {peers.map((known) => (
            <Row
              key={known.peer}
              known={known}
              link={links.find(({ peer }) => peer === known.peer)}
            />
          ))}
          {strangers.map((link, at) => (
            <Row key={at} link={link} />
          ))}
        </Table>
      )}
      {waiting.length > 0 && (
        <Table label="Addresses without a link" heads={['Address', 'Attempts', 'Last error']}>
          {waiting.map((address) => (
            <WaitingRow key={address.url} waiting={address} />
          ))}
        </Table>
      )}
      {links.map(({ peer, refused }) =>
        refused.named.map(({ path, why }) => (
          <p class="failure" key={`${peer} ${path}`}>
            Not taken from {peer && shortIds(peer)}: <code>{visiblePath(path)}</code>: {why}
          </p>
        )),
      )}
    </Panel>
  )
}

/** Shows the new address of this node or of its leader, once a move is announced. */
function Relocation({ sync: { leader, relocation } }: { sync: SyncStatus }) {
  if (leader?.told === undefined && relocation === undefined) return null
  return (
    <Panel title="New addresses">
      {leader?.told !== undefined && (
        <p>
          The leader said that it moves to <code>{leader.told}</code>. This node tries that first.
        </p>
      )}
      {relocation !== undefined && (
        <>
          <p>
            This node moves to <code>{relocation.url}</code>, as it tells all that follow it.
          </p>
          <Table label="Who knows the new address" heads={['Node', 'State']}>
            {relocation.nodes.map(({ node, state, refusal }) => (
              <tr key={node}>
                <th scope="row">{shortIds(node)}</th>
                <td>{refusal ?? followerWords(state)}</td>
              </tr>
            ))}
          </Table>
        </>
      )}
    </Panel>
  )
}

function Decisions({ sync }: { sync: SyncStatus }) {
  const { keys, collection, withheld, waitingCommits } = sync
  return (
    <Panel title="Deletes and decisions">
      <Facts
        facts={[
          ['Shared patterns', <Keys keys={keys} />],
          ['Tombstones collected', collection.collected.toLocaleString()],
          ['Withheld versions', withheld.toLocaleString()],
          ['Conflicts', <a href="#data?show=conflicts">See both values of each</a>],
          ['Writes waiting for nodes', waitingCommits?.toLocaleString()],
        ]}
      />
      {withheld > 0 && (
        <p>
          Withheld versions may undo deletes or replace evicted entries:{' '}
          <a href={hashOf({ tab: 'data', show: 'withheld' })}>decide what stays</a>.
        </p>
      )}
      {collection.lastError !== undefined && (
        <Failure error={new RequestError('COLLECTION', 0, collection.lastError)} />
      )}
    </Panel>
  )
}

interface RowProps {
  readonly known?: PeerStatus
  readonly link?: LinkStatus | undefined
}

function Row({ known, link }: RowProps) {
  return (
    <tr>
      <th scope="row">
        <strong>{shortIds(known?.peer ?? link?.peer ?? 'somebody who has just called')}</strong>
        {link?.url !== undefined && <div class="quiet">{link.url}</div>}
      </th>
      <td>
        {known && <PeerState known={known} />}
        {link && <LinkState link={link} />}
      </td>
      <td>
        <Keys keys={link?.keys ?? known?.keys ?? []} />
      </td>
      <td>{known && <Lags lags={known.lag} />}</td>
      <td>{link && clockWords(link.clockOffsetMs)}</td>
      <td>{link && sizeWords(link.bytesSent)}</td>
      <td>{link && sizeWords(link.bytesReceived)}</td>
    </tr>
  )
}

function LinkState({ link }: { link: LinkStatus }) {
  const { leads, open, unrepaired, repairing, doubted, refused } = link
  return (
    <>
      {!open && <Pill tone="warn">greeting</Pill>} {leads && <Pill>leader</Pill>}{' '}
      {link.metered && <Pill>metered</Pill>} {link.compressed && <Pill>compressed</Pill>}{' '}
      {refused.count > 0 && <Pill tone="bad">{refused.count} refused</Pill>}
      {repairing !== undefined && (
        <div>
          repairing <code>{repairing.key}</code>
          <progress value={repairing.done} max={Math.max(1, repairing.total)} />
          <span class="quiet">
            {repairing.done.toLocaleString()} of {repairing.total.toLocaleString()}
          </span>
        </div>
      )}
      {repairing === undefined && unrepaired.length > 0 && (
        <div>
          to be compared: <Keys keys={unrepaired} />
        </div>
      )}
      {doubted.length > 0 && (
        <div
          class="quiet"
          title="The peer withholds what this node has from before the link: it may undo deletes."
        >
          treated as stale there: <Keys keys={doubted} />
        </div>
      )}
    </>
  )
}

function WaitingRow({ waiting: { url, leads, failures, lastError } }: { waiting: WaitingStatus }) {
  return (
    <tr>
      <th scope="row">
        <code>{url}</code> {leads && <Pill>leader</Pill>}
      </th>
      <td>
        <Pill tone={failures > 0 ? 'bad' : 'warn'}>{failures} failed</Pill>
      </td>
      <td class="wide">{lastError ?? 'none yet'}</td>
    </tr>
  )
}

function PeerState({ known }: { known: PeerStatus }) {
  const { linked, forgotten, durable, sinceMs, endedMs } = known
  // `sinceMs` of an unlinked peer is the start of its last link.
  const since = linked ? sinceMs : endedMs
  return (
    <>
      {linked && 'linked'}
      {!linked && (forgotten ? 'forgotten' : <Pill tone="warn">away</Pill>)}
      {since !== undefined && ` since ${shortMoment(since)}`}
      {!durable && <div class="quiet">in memory only</div>}
    </>
  )
}

export function Lags({ lags }: { lags: readonly KeyLag[] }) {
  const behind = lags.filter(({ entries, seconds, more }) => entries > 0 || seconds > 0 || more)
  if (behind.length === 0) return <span class="quiet">nothing</span>
  return (
    <ul class="lags">
      {behind.map(({ key, entries, seconds, more = false }) => (
        <li key={key}>
          <code>{key}</code> {lagWords(entries, more)}
          {seconds > 0 && `, for ${spanOf(seconds * 1000)}`}
        </li>
      ))}
    </ul>
  )
}

/** Formats a replication lag. `more` means that `entries` is only a lower bound. */
function lagWords(entries: number, more: boolean): string {
  if (entries === 0 && more) return 'not counted yet'
  return `${more ? 'at least ' : ''}${counted(entries, 'change')}`
}
