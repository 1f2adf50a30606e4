import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'
import { PageServer } from './bundle.ts'
import { Browser, shareChromium, whyNoChromium } from './chromium.ts'

shareChromium()

const lines = (page: Page) => expect.poll(() => page.evaluate('lines()'))

test.for(['Tiptap', 'CodeMirror'])(
  'in Chromium: %s shows two carets all the time while their owners type',
  async (editor, context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const pages = await PageServer.open('test/browser/pages/carets.ts')
    const { url } = await runningNode({ allowedOrigins: [pages.origin] })
    const profiles: Browser[] = []
    async function visit(name: string) {
      profiles.push(await Browser.open())
      const query = new URLSearchParams({ node: url, editor, name }).toString()
      return profiles.at(-1)!.visit(`${pages.origin}/?${query}`)
    }
    const [ada, bob, cai] = [await visit('<ada>'), await visit('<bob>'), await visit('<cai>')]
    await ada.click('[contenteditable]')
    await ada.keyboard.type('Soup\nTea')
    await lines(bob).toEqual(['Soup', 'Tea<ada>'])
    await bob.getByText('Soup').click()
    await lines(cai).toEqual(['Soup<bob>', 'Tea<ada>'])

    await cai.evaluate('counts.clear()')
    // At a person's pace, cursors arrive several times between two saves of the text.
    await Promise.all([
      bob.keyboard.type(' with bread and butter', { delay: 60 }),
      ada.keyboard.type(' with milk and sugar', { delay: 60 }),
    ])
    await lines(cai).toEqual(['Soup with bread and butter<bob>', 'Tea with milk and sugar<ada>'])
    expect(await cai.evaluate('[...counts.add(2)]')).toEqual([2])

    await bob.close()
    await lines(cai).toEqual(['Soup with bread and butter', 'Tea with milk and sugar<ada>'])
    expect(profiles.flatMap(({ failures }) => failures)).toEqual([])
  },
)
