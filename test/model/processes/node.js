// A program that embeds a node, and calls the methods of `server.state` that its parent asks for.
const { createServer } = await import(process.argv[2])
const { postgresStore: given, ...options } = JSON.parse(process.argv[3])
if (given) {
  const { postgresStore } = await import(new URL('postgres.js', process.argv[2]).href)
  options.store = postgresStore(given.url, { ...given.options, data: options.data })
  delete options.data
}
const server = await createServer(options)
await server.listen()

const watches = new Map()
const { now } = Date

async function perform({ id, method, args }) {
  const answer = (value) => process.send({ id, value })
  const fail = ({ code, status, message }) => process.send({ id, error: { code, status, message } })
  try {
    if (method === 'watch') watches.set(id, server.state.watch(...args, answer, fail))
    else if (method === 'setClockAhead') {
      Date.now = () => now() + args[0]
      answer()
    } else if (method === 'unwatch') {
      watches.get(id)?.close()
      watches.delete(id)
    } else answer(await server.state[method](...args))
  } catch (error) {
    fail(error)
  }
}

process.on('message', (requests) => {
  for (const request of requests) void perform(request)
})
process.on('SIGTERM', () => void server.close().then(() => process.exit()))
process.on('disconnect', () => process.exit())
process.send({ id: 0 })
