import { expect, test } from 'vitest'
import type { Subscriber } from '../../src/state/live/subscription.ts'
import { runningNode } from '../server/running.ts'
import { State } from '../../src/state/state.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { WebSocket } from 'ws'
import { once } from 'node:events'

const SUBSCRIBER: Subscriber = { frame: () => undefined, bufferedBytes: 0, ended: () => undefined }

test('filters are notified when subscriptions of sockets and programs begin and end', async () => {
  const told: string[] = []
  const filters = {
    '**': { onSubscribe: () => told.push('never') },
    'room/*': {
      onSubscribe: (path: string) => told.push(`+ ${path}`),
      onUnsubscribe: (path: string) => told.push(`- ${path}`),
    },
  }
  const server = await runningNode({ filters })
  const socket = new WebSocket(`${server.url.replace('http', 'ws')}/room/*`)
  await once(socket, 'message')
  expect(told).toEqual(['+ room/*'])
  socket.close()
  await expect.poll(() => told).toEqual(['+ room/*', '- room/*'])
  told.length = 0
  const state = new State({ store: server.store, env: machineEnv, filters })
  const subscription = state.watch('room/1', SUBSCRIBER)
  subscription.close()
  subscription.close()
  expect(told).toEqual(['+ room/1', '- room/1'])
  state.watch('room/2', SUBSCRIBER)
  state.close()
  expect(told.slice(2)).toEqual(['+ room/2', '- room/2'])
})
