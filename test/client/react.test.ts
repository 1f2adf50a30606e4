import { act, createElement, StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { renderToString } from 'react-dom/server'
import { expect, test, vi } from 'vitest'
import { useFile, usePresence, useSync, useWatch } from '../../src/react.ts'
import { connected } from './connected.ts'
import { entry, pass, scriptedClient, snapshot } from './scripted.ts'

/** React needs no more of a page for components that render nothing. */
function rootIn(window: object) {
  Object.assign(window, { HTMLIFrameElement: class {} })
  vi.stubGlobal('IS_REACT_ACT_ENVIRONMENT', true)
  return createRoot({ nodeType: 1, tagName: 'DIV', ownerDocument: null, addEventListener() {} })
}

test('a component has one watch for equal options, sees its state, and closes it on unmount', async () => {
  const { client, socket, page } = await scriptedClient()
  await socket().greet()
  const known = client.watch('a/*', { limit: 2 })
  await socket().say(1, snapshot([]))
  const root = rootIn(page.window)
  let seen: object = {}
  function List({ limit }: { limit: number }) {
    seen = useWatch(client, 'a/*', limit > 0 ? { limit } : { where: { user: undefined } })
    return null
  }
  const render = (limit: number) => act(async () => root.render(createElement(List, { limit })))

  await render(2)
  expect(seen).toEqual({ value: known.value, live: true, complete: true, failure: undefined })
  for (let n = 0; n < 2; n++) await render(1)
  expect([seen, socket().all('watch').length]).toEqual([{ live: false, complete: false }, 2])
  await act(() => socket().say(2, snapshot([entry('a/1', 1)])))
  expect(seen).toMatchObject({ value: [{ data: 1 }], live: true, complete: true })
  await act(() =>
    socket().say(2, { error: { code: 'SKERRY_FORBIDDEN', status: 403, message: '' } }),
  )
  expect(seen).toMatchObject({ live: false, failure: { status: 403 } })
  // A condition becomes undefined, as at a sign-out.
  await render(0)
  expect(seen).toMatchObject({
    value: undefined,
    failure: { code: 'SKERRY_CLIENT_OPTION_INVALID' },
  })
  await render(1)
  await act(async () => root.unmount())
  expect(socket().all('unwatch')).toMatchObject([{ id: 2 }, { id: 3 }])
})

test.each([undefined, null])('the hooks render on a server with %s for a client', (client) => {
  const file = { $file: 'a'.repeat(64), size: 1, type: 'image/png' }
  function Till() {
    const [{ value, failure }, { online }] = [useWatch(client, 'a/*'), useSync(client)]
    return [value, failure, online, useFile(client, 'a/1', file).url].map(String).join()
  }
  expect(renderToString(createElement(Till))).toBe('undefined,undefined,false,undefined')
})

test.each(['a change of user', 'a change of client', 'a refusal'])(
  'keepPreviousValue shows a list at each render, until %s',
  async (end) => {
    let token = 'ada'
    const { client, socket, page } = await scriptedClient({ token: () => token })
    await socket().greet()
    const root = rootIn(page.window)
    const seen: unknown[] = []
    function List({ limit, from }: { limit: number; from: typeof client }) {
      seen.push(useWatch(from, 'a/*', { limit, keepPreviousValue: true }).value?.[0]?.data)
      return null
    }
    const render = (limit: number, from = client) =>
      act(async () => root.render(createElement(List, { limit, from })))
    await render(1)
    await act(() => socket().say(1, snapshot([entry('a/1', 1)])))
    seen.length = 0
    for (const limit of [2, 3]) await render(limit)
    await act(() => socket().say(3, snapshot([entry('a/3', 3)])))
    await render(4)
    expect([...new Set(seen.splice(0))]).toEqual([1, 3])
    expect(socket().all('unwatch')).toMatchObject([{ id: 2 }, { id: 1 }])
    if (end === 'a change of client') await render(4, connected('127.0.0.1:1'))
    else if (end === 'a refusal')
      await act(() =>
        socket().say(4, { error: { code: 'SKERRY_FORBIDDEN', status: 403, message: '' } }),
      )
    else {
      token = ''
      await act(() => Promise.race([client.refreshUser(), pass()]))
    }
    expect([...new Set(seen)]).toEqual([undefined])
    await act(async () => root.unmount())
  },
)

test("usePresence sends changed data, joins again with the next user's, and leaves on unmount", async () => {
  let name = 'ada'
  const { client, socket, page } = await scriptedClient({ token: () => name })
  await socket().greet({ principal: name })
  const root = rootIn(page.window)
  let seen: object = {}
  function Chat({ typing }: { typing: boolean }) {
    seen = usePresence(client, 'here', [useSync(client).principal, typing])
    return null
  }
  const render = (typing: boolean) =>
    act(async () => root.render(createElement(StrictMode, null, createElement(Chat, { typing }))))
  const lastId = () => socket().all('presence').at(-1)!.id
  const states = () =>
    socket()
      .all('presence')
      .filter(({ id, data }) => id === lastId() && data)
      .map(({ data }) => data)
  const bob = { id: 'b', principal: 'bob', data: 1 }
  const answer = () =>
    act(() => socket().say(lastId(), { members: [bob], snapshot: true, refused: null }))

  for (const typing of [false, false, true]) {
    await render(typing)
    await answer()
  }
  expect(seen).toMatchObject({ value: [bob], live: true })
  expect(states()).toEqual([
    ['ada', false],
    ['ada', true],
  ])

  name = 'cai'
  await act(async () => {
    const switched = client.refreshUser()
    await pass(0)
    await socket().greet({ principal: name })
    await switched
  })
  expect(seen).toMatchObject({ value: [], failure: undefined })
  await answer()
  expect(states()).toEqual([['cai', true]])
  await act(async () => root.unmount())
  expect(socket().all('unwatch').at(-1)).toMatchObject({ id: lastId() })
})
