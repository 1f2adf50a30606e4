import { NoticeListeners } from './notices.ts'
import type {
  Checkpoint,
  CheckpointAnswer,
  Given,
  Leadership,
  Notice,
  Proposal,
  Registry,
  Result,
  Right,
  Session,
  Snapshot,
} from './registry.ts'

export type StateVerb = Exclude<keyof Registry, 'open' | 'close' | 'publish' | 'subscribe'>

/**
 * Base class of registries. Routes every registry method through `call`, which a subclass
 * implements in memory or over the network.
 */
export abstract class RegistryProxy implements Required<Registry> {
  protected readonly listeners = new NoticeListeners()

  protected abstract call<V extends StateVerb>(verb: V, ...given: Given<V>): Promise<Result<V>>

  abstract open(slots: number): Promise<void>
  abstract close(): Promise<void>
  abstract publish(notice: Notice): Promise<void>
  subscribe(listener: (notice: Notice) => void): () => void {
    return this.listeners.subscribe(listener)
  }

  head(): Promise<Result<'head'>> {
    return this.call('head')
  }

  read(): Promise<Snapshot> {
    return this.call('read')
  }

  changesAfter(run: string, version: number): Promise<Result<'changesAfter'>> {
    return this.call('changesAfter', run, version)
  }

  commit(proposal: Proposal): Promise<Result<'commit'>> {
    return this.call('commit', proposal)
  }

  restore(snapshot: Snapshot): Promise<void> {
    return this.call('restore', snapshot)
  }

  addKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number> {
    return this.call('addKeys', keys)
  }

  removeKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number> {
    return this.call('removeKeys', keys)
  }

  keysIn(slots: readonly number[]): Promise<Map<number, string[]>> {
    return this.call('keysIn', slots)
  }

  campaign(monitor: string, seen: Leadership): Promise<number | undefined> {
    return this.call('campaign', monitor, seen)
  }

  lead(term: number): Promise<boolean> {
    return this.call('lead', term)
  }

  resign(term: number): Promise<void> {
    return this.call('resign', term)
  }

  endRecovery(term: number, run: string): Promise<void> {
    return this.call('endRecovery', term, run)
  }

  openSession(session: string, worker: string): Promise<void> {
    return this.call('openSession', session, worker)
  }

  beatSession(session: string): Promise<Result<'beatSession'>> {
    return this.call('beatSession', session)
  }

  sessions(): Promise<Session[]> {
    return this.call('sessions')
  }

  fence(term: number, session: Session): Promise<boolean> {
    return this.call('fence', term, session)
  }

  closeSession(session: string): Promise<void> {
    return this.call('closeSession', session)
  }

  claim(session: string, version: number, slots: readonly number[]): Promise<Result<'claim'>> {
    return this.call('claim', session, version, slots)
  }

  release(session: string, version: number, slots: readonly number[]): Promise<boolean> {
    return this.call('release', session, version, slots)
  }

  reassert(session: Omit<Session, 'beat'>, rights: readonly Right[]): Promise<Result<'reassert'>> {
    return this.call('reassert', session, rights)
  }

  rights(): Promise<Map<number, string>> {
    return this.call('rights')
  }

  checkpoint(key: string): Promise<string | undefined> {
    return this.call('checkpoint', key)
  }

  saveCheckpoint(session: string, right: Right, checkpoint: Checkpoint): Promise<CheckpointAnswer> {
    return this.call('saveCheckpoint', session, right, checkpoint)
  }
}
