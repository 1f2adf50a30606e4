import { act, createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { renderToString } from 'react-dom/server'
import { expect, test, vi } from 'vitest'
import { useFile, useSync, useWatch } from '../../src/react.ts'
import { entry, scriptedClient, snapshot } from './scripted.ts'

test('a component has one watch for equal options, sees its state, and closes it on unmount', async () => {
  const { client, socket, page } = await scriptedClient()
  await socket().greet()
  const known = client.watch('a/*', { limit: 2 })
  await socket().say(1, snapshot([]))
  // React needs no more of a page for components that render nothing.
  Object.assign(page.window, { HTMLIFrameElement: class {} })
  vi.stubGlobal('IS_REACT_ACT_ENVIRONMENT', true)
  const root = createRoot({
    nodeType: 1,
    tagName: 'DIV',
    ownerDocument: null,
    addEventListener() {},
  })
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
