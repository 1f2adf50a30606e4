// Bundles the shopping list, and serves it with its data from one node.
import { join } from 'node:path'
import { build } from 'esbuild'
import { createServer } from 'skerry'

const app = 'shopping-list/app'
await build({
  entryPoints: ['index.html', 'app.js'].map((name) => join(import.meta.dirname, name)),
  loader: { '.html': 'copy' },
  bundle: true,
  format: 'esm',
  outdir: app,
})

// With `app`, the node adds a service worker, so that the app also loads offline.
const node = await createServer({
  app,
  data: 'shopping-list/data',
  port: Number(process.env.PORT ?? 8800),
})
await node.listen()
process.once('SIGINT', () => node.close())
console.log(`Open ${node.url}`)
