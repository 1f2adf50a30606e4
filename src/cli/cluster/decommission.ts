import { setTimeout as sleep } from 'node:timers/promises'
import { workforceOf } from '../../cluster/member.ts'
import { skerryError, SkerryError } from '../../core/errors.ts'
import { counted } from '../../core/fleet/format.ts'
import { urlOf } from '../../events/members.ts'
import type { DecommissionState } from '../../events/server/decommission.ts'
import { EventProgress } from '../event-progress.ts'
import { print, printData, writeErr } from '../output.ts'
import { refused, Remote, type RemoteFlags, withQuery } from '../remote.ts'
import type { ClusterControl } from './control.ts'

interface DecommissionFlags extends RemoteFlags {
  readonly json?: true
  readonly registry?: string
}

type Ask = (method: 'POST' | 'GET' | 'DELETE') => Promise<DecommissionState>

const POLL_MS = 250

/** Has a member hand over its jobs, then its events, and removes it. Each step may be repeated. */
export async function decommission(
  control: ClusterControl,
  flags: DecommissionFlags,
  id: string,
): Promise<void> {
  const ask = await askerOf(control, flags, id)
  await assertJobsCanMove(control, id)
  let report = await untilVerified(ask, id, 'POST')
  if (await isMember(control, id)) {
    // A member drains itself only if it has a worker when the handover begins.
    await control.drain(id)
    // A drain may take long. If the decommission was cancelled meanwhile, the member has new events.
    report = await untilVerified(ask, id, 'GET')
    await control.leave(id, true)
  }
  if ((await ask('GET')).phase !== 'verified') {
    const why = `it has restarted, or the decommission was cancelled, just as it left; run 'skerry cluster join' at ${id}`
    throw skerryError('EVENTS_DECOMMISSION_INCOMPLETE', id, why)
  }
  const { events, copied, consumers } = report
  for (const name of consumers) {
    writeErr(
      `warning: the progress of the consumer '${name}' stays on ${id}. ` +
        "On another node it starts at its option 'from', or else at the oldest event.\n",
    )
  }
  if (flags.json === true) return printData(JSON.stringify({ decommissioned: id, events, copied }))
  await print(
    `${id} is decommissioned: the other members have its ${counted(events, 'event')} ` +
      `(${counted(copied, 'copy', 'copies')} made). It may be stopped.`,
  )
  writeErr(
    `If its database is linked with other nodes, first run 'skerry retire ${id}' at one of them. ` +
      `After the stop, run 'skerry forget ${id}' there, or writes at QUORUM and ALL still count it.\n`,
  )
}

export async function cancelDecommission(
  control: ClusterControl,
  flags: DecommissionFlags,
  id: string,
): Promise<void> {
  const ask = await askerOf(control, flags, id)
  await ask('DELETE')
  if (flags.json === true) return printData(JSON.stringify({ cancelled: id }))
  const member = (await control.members()).find((one) => one.id === id)
  const isWorking = member !== undefined && !member.draining
  const rest = isWorking ? '' : ` Run 'skerry cluster join' at ${id}, so that it is a full member.`
  await print(`${id} takes events again.${rest}`)
}

/** Refuses before the member stops taking events, since the command could not drain it in the end. */
async function assertJobsCanMove(control: ClusterControl, id: string): Promise<void> {
  const members = await control.members()
  const hasWorker = members.some((member) => member.id === id && member.hasWorker)
  if (hasWorker && workforceOf(members).every((member) => member.id === id))
    throw skerryError('DRAIN_IMPOSSIBLE', id)
}

async function isMember(control: ClusterControl, id: string): Promise<boolean> {
  return (await control.members()).some((member) => member.id === id)
}

/** Follows the handover until the member has verified it. A `POST` starts it first. */
async function untilVerified(ask: Ask, id: string, first: 'POST' | 'GET') {
  let shown: { readonly phase: string; readonly progress: EventProgress } | undefined
  try {
    for (let state = await ask(first); ; state = await ask('GET')) {
      if (state.phase === 'verified') return state
      if (state.phase === 'failed') throw refused(state.code, 503, state.message)
      if (state.phase === 'none') {
        const why = 'it has restarted, or the decommission was cancelled; run this again'
        throw skerryError('EVENTS_DECOMMISSION_INCOMPLETE', id, why)
      }
      if (shown?.phase !== state.phase) {
        shown?.progress.stop()
        shown = {
          phase: state.phase,
          progress: new EventProgress({ to: state.lastKey }, `${state.phase} `),
        }
      }
      shown.progress.update(state.events, state.key)
      await sleep(POLL_MS)
    }
  } catch (error) {
    if (!(error instanceof SkerryError) || error.code !== 'SKERRY_EVENTS_MEMBER_UNREACHABLE')
      throw error
    const why =
      `${error.message}. Run this again once it answers. ` +
      `Only if it is gone for good, run 'skerry cluster leave ${id}'`
    throw skerryError('EVENTS_DECOMMISSION_INCOMPLETE', id, why)
  } finally {
    shown?.progress.stop()
  }
}

/** Any node passes the requests on to the member. A registry can't, so the member is then asked at its own address. */
async function askerOf(
  control: ClusterControl,
  flags: DecommissionFlags,
  id: string,
): Promise<Ask> {
  let { url } = flags
  if (flags.registry !== undefined) {
    const member = (await control.members()).find((one) => one.id === id)
    if (member === undefined) throw skerryError('MEMBER_UNKNOWN', id)
    url = urlOf(member)
  }
  const missing = (at: string) => {
    const why = `the node at ${at} keeps no events; use drain and leave`
    return skerryError('EVENTS_DECOMMISSION_REFUSED', id, why)
  }
  const remote = new Remote({ ...flags, url }, { missing })
  const target = withQuery('/_skerry/events/decommission', { id })
  return async (method) => {
    // Without a body, a node that lacks the route would complain of that instead.
    const asked = method === 'POST' ? { body: '{}' } : {}
    return JSON.parse(await remote.text(method, target, asked)) as DecommissionState
  }
}
