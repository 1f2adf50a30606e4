import { expect, test } from 'vitest'
import { NoticeListeners } from '../../src/cluster/registry/notices.ts'
import type { Notice } from '../../src/cluster/registry/registry.ts'

test.each(['', '{', '7', 'null', '{"type":"party"}', '{"type":"ask","id":7}', '{"type":"ask"}'])(
  'a malformed notice reaches no listener: %s',
  (text) => {
    const listeners = new NoticeListeners()
    const heard: Notice[] = []
    listeners.subscribe((notice) => heard.push(notice))
    listeners.receive(text)
    expect(heard).toEqual([])
  },
)

test('a notice reaches all who subscribed, and nobody who left', () => {
  const listeners = new NoticeListeners()
  const heard: string[] = []
  const leave = listeners.subscribe(({ type }) => heard.push(`first ${type}`))
  listeners.subscribe(({ type }) => heard.push(`second ${type}`))
  listeners.receive('{"type":"vouch","id":"a","incarnation":3}')
  leave()
  listeners.notify({ type: 'changed' })
  expect(heard).toEqual(['first vouch', 'second vouch', 'second changed'])
})

test('an error that a listener throws is propagated, and not mistaken for a malformed notice', () => {
  const listeners = new NoticeListeners()
  listeners.subscribe(() => {
    throw new Error('a defect')
  })
  expect(() => listeners.receive('{"type":"changed"}')).toThrow('a defect')
})
