import type { FastifyPluginAsync } from 'fastify'

/** Names a plugin. Fastify would search all loaded modules, twice, for the name of one that has none. */
export function namedPlugin(name: string, plugin: FastifyPluginAsync): FastifyPluginAsync {
  return Object.assign(plugin, { [Symbol.for('fastify.display-name')]: name })
}
