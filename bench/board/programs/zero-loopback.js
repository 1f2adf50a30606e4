// Loaded into each process of zero-cache, which has no option for its address, and would listen on all of them.
import { Server } from 'node:net'
import process from 'node:process'

const { listen } = Server.prototype
Server.prototype.listen = function (options, ...rest) {
  return listen.call(this, options?.host ? { ...options, host: '127.0.0.1' } : options, ...rest)
}

// The workers would outlive a killed parent.
process.on('disconnect', () => process.exit())
