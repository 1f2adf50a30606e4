import { useCallback, useRef } from 'preact/hooks'
import type { DevicesPage } from '../core/devices.ts'
import { counted, countOf } from '../features/status/format.ts'
import { Meter, Pill } from './parts.tsx'
import { usePolled } from './poll.ts'
import { hashOf } from './route.ts'
import type { Session } from './session.ts'
import { ago } from './time.ts'

const POLL_MS = 3000

/**
 * Polls the list of devices. A client identifies itself a moment after it connects, as this page's own does during the
 * first poll. So connections count as unidentified only if two polls in a row find them.
 */
export function useDevices(session: Session, query: string) {
  const lastUnidentified = useRef(0)
  const load = async (): Promise<DevicesPage> => {
    const page = await session.json<DevicesPage>(`_skerry/devices?${query}`)
    const unidentified = Math.min(page.unidentified, lastUnidentified.current)
    lastUnidentified.current = page.unidentified
    return { ...page, unidentified }
  }
  return usePolled(useCallback(load, [session, query]), POLL_MS)
}

export function sumOf(
  { versions }: DevicesPage,
  field: 'devices' | 'connected' | 'otherConnections',
): number {
  return versions.reduce((sum, version) => sum + version[field], 0)
}

/** Shows how many devices run each version of the app. */
export function AppVersions({ page, most }: { page: DevicesPage; most: number }) {
  const { versions, unidentified, nowMs } = page
  const all = Math.max(1, sumOf(page, 'devices'))
  return (
    <>
      <ul class="versions">
        {versions
          .slice(0, most)
          .map(({ appVersion, devices, connected, otherConnections, lastSeenMs }) => (
            <li key={appVersion}>
              <a href={hashOf({ tab: 'devices', show: 'version', version: appVersion ?? '' })}>
                {appVersion ?? <i>no version</i>}
              </a>
              <span>{counted(devices, 'device')}</span>
              <Meter share={devices / all} />
              <small class="quiet">
                {[
                  connected > 0 && `${countOf(connected)} connected`,
                  otherConnections > 0 && counted(otherConnections, 'other connection'),
                ]
                  .filter(Boolean)
                  .join(', ') || `last seen ${ago(nowMs - lastSeenMs)}`}
              </small>
            </li>
          ))}
      </ul>
      {versions.length > most && (
        <p class="quiet hint">And {counted(versions.length - most, 'lower version')}.</p>
      )}
      {versions.every(({ appVersion }) => appVersion === null) && (
        <p class="quiet">
          Pass <code>appVersion</code> to <code>connect</code> to see which versions are in use.
        </p>
      )}
      {unidentified > 0 && (
        <p class="quiet hint">
          <Pill tone="warn">{counted(unidentified, 'connection')} not identified</Pill> Skerry
          clients with neither <code>offline</code> nor <code>appVersion</code>.
        </p>
      )}
    </>
  )
}
