import * as current from '../../../src/client.ts'
// @ts-expect-error a script without types
import * as released from 'skerry-released/client-c1dcbf44.mjs'

const BUILDS = { current, '0.9.0': released as typeof current }

let client: current.Client
let token: string

const driver = {
  connect(url: string, first: string, build: keyof typeof BUILDS): void {
    token = first
    client = BUILDS[build].connect(url, { offline: 'app', token: () => token })
  },
  rotate(next: string): Promise<void> {
    token = next
    return client.refreshUser()
  },
  sell: (path: string) =>
    client.batch([
      { op: 'set', path, data: 1 },
      { op: 'add', path: 'shared/stock', data: { left: -1 } },
    ]),
  caughtUp: () => client.sync.caughtUp(),
  erase: () => client.erase(),
  lastError: () => client.sync.state.lastError?.code,
}

export type RotationDriver = typeof driver

Object.assign(globalThis, { driver })
