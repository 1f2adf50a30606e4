import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Refusal, RoomMember } from '../../../src/client.ts'
import { CHARACTERS_PER_TICK, MAX_MEMBERS, TICK_MS } from '../../../src/features/presence/room.ts'
import { Rooms } from '../../../src/features/presence/server/rooms.ts'
import { WatchBudget } from '../../../src/state/live/budget.ts'
import { Rules } from '../../../src/state/rules/rules.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

interface Frame {
  snapshot?: true
  members: RoomMember[]
  refused?: Refusal | null
}

/** The rooms of a node in simulated time. A member's frames wait until it reads them. */
function simulated({ maxBytes = Infinity, readOnly = [] as string[] } = {}) {
  const [env, watchBudget] = [new VirtualEnv(), new WatchBudget(maxBytes)]
  const rules = new Rules(
    {},
    { env, isStatic: false, readOnly, report: () => expect.unreachable() },
  )
  const rooms = new Rooms({ rules, watchBudget }, env)
  function join(name: string, data: unknown = null, secret = 'secret') {
    const others = new Map<string, [string, unknown]>()
    const member = {
      frames: [] as string[],
      refused: undefined as string | undefined,
      bufferedBytes: 0,
      sees: () => Object.fromEntries(others.values()),
      set: (next: unknown) => channel.receive(JSON.stringify(next)),
      close: () => channel.close(),
      read() {
        for (const text of member.frames.splice(0)) {
          const { snapshot, members, refused } = JSON.parse(text) as Frame
          if (snapshot) others.clear()
          for (const { id, principal, data } of members) {
            if (data === undefined) others.delete(id)
            else others.set(id, [principal, data])
          }
          if (refused !== undefined) member.refused = refused?.code
          channel.receive('')
        }
        return member
      },
    }
    const channel = rooms.join(
      { path: 'here', client: secret },
      {
        principal: { name, authenticated: true, anonymous: false, may: () => true },
        caller: name,
        isOnlyServer: true,
        bufferedBytes: () => member.bufferedBytes,
        send: (text) => member.frames.push(text),
      },
    )
    member.set(data)
    return member
  }
  return { env, watchBudget, join, tick: () => env.advance(TICK_MS) }
}

test('through joins, reconnects and stalls, each reader has one frame in flight and ends with the newest states', async () => {
  const action = fc.constantFrom('join', 'set', 'hide', 'leave', 'read', 'tick', 'crowd')
  const steps = fc.array(fc.tuple(action, fc.constantFrom(...'abcd')), { minLength: 30 })
  await fc.assert(
    fc.property(steps, (played) => {
      const { env, join, tick } = simulated()
      const members = new Map<string, ReturnType<typeof join>>()
      const model = new Map<string, number>()
      for (const [n, [step, name]] of played.entries()) {
        const member = members.get(name)
        if (step === 'tick') tick()
        else if (step === 'crowd') for (let k = 0; k < 6; k++) join(`${n}-${k}`, k).close()
        else if (step === 'join' || !member) {
          members.set(name, join(name, n))
          model.set(name, n)
          // The former socket delivers a last request, and closes late.
          member?.set(-1)
          member?.close()
        } else if (step === 'read') member.read()
        else if (step === 'set') member.set(model.set(name, n).get(name))
        else {
          model.delete(name)
          if (step === 'hide') member.set(null)
          else if (members.delete(name)) member.close()
        }
        expect([...members.values()].some(({ frames }) => frames.length > 1)).toBe(false)
      }
      for (const member of members.values()) member.read()
      tick()
      for (const [name, member] of members)
        expect(member.read().sees()).toEqual({ ...Object.fromEntries(model), [name]: undefined })
      tick()
      expect(env.timers).toBe(0)
    }),
  )
})

test('a member is replaced only by the same name and secret', () => {
  const { join, tick } = simulated()
  const first = join('ada', 1)
  join('bob', 2)
  join('ada', null, 'another tab')
  tick()
  expect(first.read().sees()).toEqual({ bob: 2 })
  join('ada', 3)
  expect(first.frames).toEqual(['{"ended":true}'])
})

test('a busy room limits what it sends, and serves its readers in turn', () => {
  const { env, join } = simulated()
  const members = Array.from({ length: 30 }, (_, n) => join(`m${n}`, 'x'.repeat(2000)))
  const frames = members.map(() => 0)
  let characters = 0
  for (let ms = 0; ms < 30 * TICK_MS; ms += 50) {
    env.advance(50)
    for (const [n, member] of members.entries()) {
      frames[n]! += member.frames.length
      characters += member.frames.join().length
      member.read().set(String(ms).padEnd(2000))
    }
  }
  expect(characters / CHARACTERS_PER_TICK).toBeLessThan(32)
  expect(new Set(frames)).toEqual(new Set([3, 4]))
})

test('a congested socket gets its frame later', () => {
  const { join, tick } = simulated()
  const slow = Object.assign(join('slow'), { bufferedBytes: 1e6 })
  join('ada', 1)
  tick()
  expect(slow.frames).toEqual([])
  slow.bufferedBytes = 0
  tick()
  expect(slow.read().sees()).toEqual({ ada: 1 })
})

test('a member beyond a limit sees the others, and appears once a later state fits', () => {
  const { join, tick } = simulated()
  const late = join('late')
  const crowd = Array.from({ length: MAX_MEMBERS }, (_, n) => join(`m${n}`, n))
  for (const member of crowd) member.bufferedBytes = 1e6
  const refusalOf = (data: unknown) => {
    late.set(data)
    tick()
    return late.read().refused
  }
  expect(refusalOf(1)).toBe('SKERRY_PRESENCE_FULL')
  expect(Object.keys(late.sees())).toHaveLength(MAX_MEMBERS)
  crowd[0]!.close()
  expect(refusalOf('x'.repeat(2047))).toBe('SKERRY_PRESENCE_TOO_LARGE')
  expect([refusalOf(2), refusalOf(3)]).toEqual([undefined, undefined])
})

test('nobody appears at a path that only the leader may write', () => {
  const { join, tick } = simulated({ readOnly: ['here/*'] })
  const ada = join('ada', 1)
  tick()
  expect(ada.read().refused).toBe('SKERRY_READ_ONLY')
})

test('members and their data count against the memory for watches, until they leave', () => {
  const { join, tick, watchBudget } = simulated({ maxBytes: 20_000 })
  const tabs = [join('ada', 'x'.repeat(2000), '1'), join('ada', 1, '2')]
  tick()
  expect(tabs.map((tab) => tab.read().refused)).toEqual([undefined, 'SKERRY_WATCH_TOO_LARGE'])
  expect(() => join('ada', 1, '3')).toThrow(/memory for watches/)
  for (const member of [...tabs, join('bob', 1)]) member.close()
  watchBudget.add(undefined, 19_999)
  expect(watchBudget.isUsedUp('ada')).toBe(false)
})
