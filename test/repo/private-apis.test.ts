import { expect, test } from 'vitest'
import { packageFile, read, sources } from './sources.ts'

/** Each reliance on what a dependency does not document, with the test that shows whether a version still allows it. */
const USES = [
  {
    dependency: 'ioredis',
    tried: '>=6.0.0 <6.3.0',
    file: 'src/features/redis/sentinel.ts',
    sign: /connectToSentinel|resolveMaster/,
    test: 'test/features/redis/connection.long.test.ts',
  },
  {
    dependency: 'ws',
    tried: '~8.23.0',
    file: 'src/server/sockets/deflate.ts',
    sign: /const FINAL = 0x80|\._(socket|sender|receiver)\b/,
    test: 'test/server/raw-frames.test.ts',
  },
  {
    dependency: 'pg',
    tried: '~8.23.1',
    file: 'src/features/postgres/driver.ts',
    sign: /connection\.stream|authenticationSASL|not support SSL/,
    test: 'test/features/postgres/settings.long.test.ts',
  },
  {
    dependency: '@fastify/rate-limit',
    tried: '>=11.2.0 <11.4.0',
    file: 'src/server/access/limits.ts',
    sign: /\} as FastifyRequest/,
    test: 'test/server/limits.test.ts',
  },
  {
    // Tried with 20, 22, 24 and 26. The range stays open, since the code does without this API.
    dependency: 'node',
    tried: '>=20.19',
    file: 'src/server/mount.ts',
    sign: /socket: \{ server\?/,
    test: 'test/server/mount.test.ts',
  },
]

const shipped = sources().filter((path) => path.startsWith('src/'))

test.each(USES)('the private API of $dependency has one place, and tried versions', (use) => {
  const { dependencies, engines } = packageFile()
  const ranges: Record<string, string> = { ...dependencies, ...engines }
  expect(ranges[use.dependency]).toBe(use.tried)
  expect(shipped.filter((path) => use.sign.test(read(path)))).toEqual([use.file])
  expect(read(use.file)).toContain(use.test.split('/').at(-1))
  expect(read(use.test)).toContain('test(')
})
