// Runs the board on a server, after `npm run build`. It begins without tasks or users.
import { createServer } from 'skerry'
import { roles } from './access.ts'
import { productionSettings, serve } from './hosting.ts'
import { model } from './page/tasks.ts'

const { url, options } = productionSettings(roles)
const node = await createServer({ ...options, id: 'board', model, app: 'dist', managePeople: true })
await serve(node)
options.logger.info(`listening on ${node.url}, for ${url}`)
