import process from 'node:process'
import { createServer } from '../../../dist/src/index.js'
import { claim } from './skerry-claim.js'

const [data, port] = process.argv.slice(2)
const actions = { 'claim/*': claim }
const server = await createServer({ data, host: '127.0.0.1', port: Number(port), actions })
await server.listen()
