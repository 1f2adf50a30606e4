// For development: builds the page whenever it changes, and runs the node that serves it.
import { context } from 'esbuild'
import { existsSync } from 'node:fs'
import { createServer } from 'skerry'
import { writeAccessFiles } from './access.ts'
import { PAGE } from './build.ts'
import { serve } from './hosting.ts'
import { model } from './page/tasks.ts'
import { addSamples } from './samples.ts'

const page = await context(PAGE)
await page.rebuild()
await page.watch()

const tokenFile = 'data/tokens.json'
if (!existsSync(tokenFile)) await writeAccessFiles('data')

const isFirstStart = !existsSync('data/node')
const node = await createServer({
  id: 'board',
  model,
  data: 'data/node',
  port: Number(process.env.PORT ?? 8800),
  tokenFile,
  managePeople: true,
  app: 'dist',
  // An open browser would take a reset of the data for a loss, which pauses actions.
  pauseActions: false,
  backup: { dir: 'backups', every: '1d', keep: 14 },
})
if (isFirstStart) await addSamples(node)
await serve(node)

console.log(`Board:     ${node.url} (sign in as ada or bob)
Dashboard: ${node.url}/_skerry/dashboard/ (sign in as manager)`)
if (existsSync('data/passwords.txt')) console.log('The passwords are in data/passwords.txt.')
