import { expect, test } from 'vitest'
import { packageFile, read, sources } from './sources.ts'

/** Each reliance on what a dependency does not document, with the test that shows whether a version still allows it. */
const USES = [
  {
    dependency: 'ioredis',
    tried: '>=6.0.0 <6.3.0',
    file: 'src/cluster/redis/sentinel.ts',
    sign: /connectToSentinel|resolveMaster/,
    test: 'test/cluster/redis/connection.long.test.ts',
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
    // Tried with 13.6. A narrower range would fail the installation of apps that use Yjs without the provider.
    dependency: 'yjs',
    tried: '>=13',
    file: 'src/client/yjs/updates.ts',
    sign: /pendingStructs|pendingDs/,
    test: 'test/client/yjs/provider.test.ts',
  },
  {
    // Tried with 1.0.7. The app brings it, so the package names no range.
    dependency: 'y-protocols',
    tried: undefined,
    file: 'src/client/yjs/awareness.ts',
    sign: /awareness\.meta/,
    test: 'test/client/yjs/awareness.test.ts',
  },
  {
    // Tried with 1.7.30, as are the next. `addAccounts` checks the version, so that the range breaks no installation.
    dependency: 'better-auth',
    tried: '*',
    file: 'src/features/accounts/server/verification.ts',
    sign: /reset-password:|\.updateTo\b/,
    test: 'test/features/accounts/addresses.test.ts',
  },
  {
    dependency: 'better-auth',
    tried: '*',
    file: 'src/features/accounts/server/auth.ts',
    sign: /\.requireEmailVerificationOnInvitation =/,
    test: 'test/features/accounts/addresses.test.ts',
  },
  {
    dependency: 'better-auth',
    tried: '*',
    file: 'src/features/accounts/server/encryption.ts',
    sign: /CODE_WITH_ATTEMPTS/,
    test: 'test/features/accounts/codes.test.ts',
  },
  {
    dependency: 'better-auth',
    tried: '*',
    file: 'src/features/accounts/server/mail-senders.ts',
    sign: /'sendMagicLink'/,
    test: 'test/features/accounts/mails.test.ts',
  },
  {
    dependency: 'better-auth',
    tried: '*',
    file: 'src/features/accounts/server/import/oauth.ts',
    sign: /internalAdapter: \{ findUserByEmail/,
    test: 'test/features/accounts/import/oauth.test.ts',
  },
  {
    // Tried with 26. The range stays open, since the code does without this API.
    dependency: 'node',
    tried: '>=26',
    file: 'src/server/mount.ts',
    sign: /socket: \{ server\?/,
    test: 'test/server/mount.test.ts',
  },
  {
    // V8's async stack trace. Without it, a handler that awaits its own stop waits, and the node warns.
    dependency: 'node',
    tried: '>=26',
    file: 'src/server/machine/call-tracker.ts',
    sign: /prepareStackTrace/,
    test: 'test/events/consumer-stop.test.ts',
  },
]

/** Each method of Node or a dependency that is replaced, with the check that shows whether the patch still works. */
const PATCHES = [
  ['src/cli/file-output.ts', 'stream._write', 'test/cli/file-output.long.test.ts'],
  [
    'src/features/accounts/server/import/oauth.ts',
    'internalAdapter.findUserByEmail',
    'test/features/accounts/import/oauth.test.ts',
  ],
  ['src/server/access/capacity.ts', 'reply.then', 'test/server/capacity.test.ts'],
  ['src/server/http/listener.ts', 'server.closeIdleConnections', 'test/server/stop.test.ts'],
  ['src/server/mount.ts', 'host.emit', 'test/server/mount.test.ts'],
  ['src/server/mount.ts', 'host.shouldUpgradeCallback', 'test/server/mount.test.ts'],
] as const

/** Assignments of functions that patch no library: they fill in a documented hook, or an object of Skerry's own. */
const NOT_PATCHES = [
  ...['route.handler', 'work.inHalves', 'state.paths', 'state.deletes', 'fields.whole'],
  ...['tables.outbox.delete', 'tables.outbox.put', 'this.#store.relay.handler'],
  'storages.beforeTransaction',
]

const shipped = sources().filter((path) => path.startsWith('src/'))

test.each(USES)('the private API of $dependency has one place, and tried versions', (use) => {
  const { dependencies, peerDependencies, engines } = packageFile()
  const ranges: Record<string, string> = { ...dependencies, ...peerDependencies, ...engines }
  expect(ranges[use.dependency]).toBe(use.tried)
  expect(shipped.filter((path) => use.sign.test(read(path)))).toEqual([use.file])
  expect(read(use.file)).toContain(use.test.split('/').at(-1))
  expect(read(use.test)).toContain('test(')
})

/** Lists the properties that get a function, written in place or declared in the file. Leaves out event handlers. */
function assignedMethods(source: string): string[] {
  const isFunction = (text: string) =>
    /^(async )?(function\b|\([^()]*\)(: [^=]+)? =>|\($)|\.bind\(/.test(text)
  const isDeclared = (name: string) =>
    /^\w+$/.test(name) &&
    (source.includes(`function ${name}(`) ||
      isFunction(new RegExp(`const ${name} = (.*)`).exec(source)?.[1] ?? ''))
  const targets = [
    ...source.matchAll(/((?:\(\w+ as [^()]+\)|[\w#]+)(?:!?\.[\w#]+)+) (?:\?\?)?= (.*)/g),
  ]
    .filter(([, , value]) => isFunction(value!) || isDeclared(value!))
    .map(([, target]) => target!)
  return [...new Set(targets)].filter((target) => !/^this\.[\w#]+$|\.on(?!ce$)\w+$/.test(target))
}

test.each([
  'reply.then = () => undefined',
  'reply.then = async function (done) {}',
  'reply.then = settle\nfunction settle() {}',
  'const settle = (): void => {}\nif (isLate) reply.then = settle',
])('%j counts as a patch', (source) => {
  expect(assignedMethods(source)).toEqual(['reply.then'])
})

test('each patch of a library is listed, with its check', () => {
  const found = shipped
    .filter((path) => !path.startsWith('src/sim/'))
    .flatMap((path) =>
      assignedMethods(read(path))
        .filter((target) => !NOT_PATCHES.includes(target))
        .map((target) => `${path} ${target}`),
    )
  expect(found.sort()).toEqual(PATCHES.map(([path, target]) => `${path} ${target}`))
  for (const [, , check] of PATCHES) expect(read(check)).not.toBe('')
})
