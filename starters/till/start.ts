// Builds the page whenever it changes, and runs an office and a shop on this machine.
import { context } from 'esbuild'
import { existsSync, openAsBlob } from 'node:fs'
import { createServer } from 'skerry'
import { writeAccessFiles } from './access.ts'

const { SHOP_PORT = 8800, OFFICE_PORT = 8801 } = process.env

const page = await context({
  entryPoints: ['index.html', 'main.tsx', 'style.css', 'icon.svg', 'till.webmanifest'].map(
    (name) => `page/${name}`,
  ),
  loader: { '.html': 'copy', '.svg': 'copy', '.webmanifest': 'copy' },
  outdir: 'dist',
  bundle: true,
  minify: true,
  format: 'esm',
})
await page.rebuild()
await page.watch()

const tokenFile = 'data/tokens.json'
if (!existsSync(tokenFile)) await writeAccessFiles()

const office = await createServer({
  id: 'office',
  data: 'data/office',
  port: Number(OFFICE_PORT),
  tokenFile,
})
await office.listen()
if ((await office.state.list('articles/*')).length === 0) {
  for (const [name, cents] of Object.entries({ Coffee: 320, Tea: 280, Cake: 450, Soup: 690 })) {
    const blob = await openAsBlob(`pictures/${name.toLowerCase()}.svg`, { type: 'image/svg+xml' })
    const picture = await office.putFile(blob)
    await office.state.set(`stock/${name.toLowerCase()}`, { left: 20 })
    await office.state.set(`articles/${name.toLowerCase()}`, { name, cents, picture })
  }
}

const shop = await createServer({
  id: 'shop',
  data: 'data/shop',
  port: Number(SHOP_PORT),
  leader: office.url,
  peerTokenFile: 'data/shop.token',
  peopleFromLeader: true,
  keys: ['sales/*', 'stock/*'],
  pullKey: ['articles/*'],
  keepFiles: ['articles/*'],
  app: 'dist',
})
await shop.listen()

console.log(`Till:   ${shop.url} (sign in as ada)
Office: ${office.url} (sign in as manager)
The passwords are in data/passwords.txt.`)

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => Promise.all([shop.close(), office.close()]).then(() => process.exit()))
}
