import { writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { promisify } from 'node:util'
import { describe, expect, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { EVERYONE } from '../../src/server/access/access.ts'
import { addressList, reachOf } from '../../src/server/access/addresses.ts'
import { Capacity } from '../../src/server/access/capacity.ts'
import { addressOf } from '../../src/server/access/client.ts'
import { HostPolicy } from '../../src/server/access/host.ts'
import {
  redactedBatchError,
  redactedError,
  redactedStatus,
} from '../../src/server/access/redaction.ts'
import { FairSemaphore } from '../../src/core/fair-semaphore.ts'
import { linkUrl, outsideUrl, serverUrl } from '../../src/server/http/address.ts'
import { OwnNames } from '../../src/server/trust/names.ts'
import { ClusterSecrets } from '../../src/server/trust/secrets.ts'
import { calledSignature, signature, SignatureCheck } from '../../src/server/trust/signature.ts'
import { ofItem } from '../../src/state/writes/batch.ts'
import { readSecrets } from '../../src/sync/trust/secrets.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { directory } from './directory.ts'
const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn(), debug: vi.fn() }

describe('a caller who may not read a path', () => {
  const blind = {
    ...EVERYONE,
    may: (verb: string, path: string) => verb === 'read' && path === 'open',
  }
  const patch = { op: 'patch', path: 'a', data: '{}' } as const

  test.each([
    skerryError('PATCH_INVALID', 'secret'),
    skerryError('PATCH_TEST_FAILED', 0, 'secret'),
    skerryError('NOT_FOUND', 'a'),
    skerryError('DATA_TOO_LARGE', 1),
    skerryError('DATA_TOO_COMPLEX', 'secret', 1),
    skerryError('FIELD_RETIRED', 'secret', 'new'),
    skerryError('SCHEMA_VIOLATED', 'a', 'secret'),
    skerryError('FILTER_REFUSED', 'write', 'a', 'secret'),
  ])('learns nothing from $code of a patch, alone or in a batch', (error) => {
    const hidden = {
      code: 'SKERRY_PATCH_INVALID',
      message: expect.stringContaining('may not read') as unknown,
    }
    expect(redactedError(blind, patch, error)).toMatchObject(hidden)
    expect(redactedBatchError(blind, [patch, patch], ofItem(1, error))).toMatchObject({
      ...hidden,
      item: 1,
    })
    expect(redactedError(blind, { ...patch, path: 'open' }, error)).toBe(error)
  })

  test('still learns that the disk is full', () => {
    const error = skerryError('STORE_FULL', 'no space')
    expect(redactedError(blind, patch, error)).toBe(error)
  })

  test('sees none of its details in the status', () => {
    const about = (path: string, text: string) => ({
      path,
      below: text,
      members: [text],
      reason: text,
      why: text,
    })
    const lists = (path: string) => ({ damaged: [path, 'open'], named: [path], paths: [path] })
    expect(redactedStatus([about('a', 'x'), about('open', 'x'), lists('a')], blind)).toEqual([
      ...[about('(hidden)', '(hidden)'), about('open', 'x'), lists('(hidden)')],
    ])
  })
})

describe('addresses', () => {
  test('are matched against networks of both families', () => {
    const list = addressList(['::1', '2001:db8::/64', '192.0.2.0/24'])
    const asked = ['::1', '2001:db8::5', '192.0.2.9', '::2', '2001:db8:1::5', undefined]
    expect(asked.map((address) => list.has(address))).toEqual([
      true,
      true,
      true,
      false,
      false,
      false,
    ])
    for (const network of ['::1/129', '192.0.2.0/33', '192.0.2.0/x'])
      expect(() => addressList([network])).toThrow(network)
    expect(addressOf('2001:db8::')).toBe('2001:db8:0:0::/64')
  })

  test('inside the allowed networks are reached, by number and by name', async () => {
    const { assertAllowed, lookup } = reachOf(['127.0.0.0/8'])!
    expect(() => assertAllowed('127.0.0.1')).not.toThrow()
    expect(() => assertAllowed('[::1]')).toThrow(/outside/)
    expect(await promisify(lookup)('localhost', {})).toBe('127.0.0.1')
    expect(await promisify(lookup)('localhost', { all: true })).toContainEqual({
      address: '127.0.0.1',
      family: 4,
    })
  })

  test('of any name are permitted by the host *', () => {
    expect(() => new HostPolicy('127.0.0.1', ['*']).assertPermitted('any.example')).not.toThrow()
  })

  test.each([
    ['127.0.0.1', 'localhost:80', true],
    ['127.0.0.1', 'localhost:81', false],
    ['127.0.0.1', `${hostname()}.:80`, false],
    ['192.0.2.1', 'localhost:80', false],
    ['192.0.2.1', `${hostname()}:80`, false],
    ['0.0.0.0', 'localhost:80', true],
    ['::', `${hostname()}:80`, true],
    ['::', 'other.example:80', false],
    ['::', '*:80', false],
    ['::', 'allowed.example:9', true],
    ['::', 'shop.example:443', true],
    ['::', 'shop.example:80', false],
  ])('signed for a node on %s: %s is its own: %s', (host, called, isOwn) => {
    const names = new OwnNames({
      host,
      advertised: ['https://shop.example'],
      allowedHosts: ['*', 'Allowed.example'],
    })
    names.listening(80)
    expect(names.has(called)).toBe(isOwn)
  })

  test('of links have no password, query or fragment, and those of nodes name a reachable host', () => {
    expect(['ws://:pw@a', 'ws://a?b', 'ws://a#b'].map(linkUrl)).toEqual([
      undefined,
      undefined,
      undefined,
    ])
    expect(serverUrl('::', 1, false)).toBe('http://[::1]:1')
    expect(outsideUrl('http://[::1]:1', { host: '::' })).toBe(`http://${hostname()}:1`)
    expect(outsideUrl('http://a:1', { host: 'a', advertise: 'https://b' })).toBe('https://b')
  })
})

describe('cluster secrets', () => {
  test('refuse a signature of another secret, and a malformed one', () => {
    const [own, other] = readSecrets(`${'a'.repeat(32)}\n${'b'.repeat(32)}`)
    const [check, request] = [
      new SignatureCheck(
        () => [own!],
        () => 0,
      ),
      { method: 'GET', target: '/' },
    ]
    const [good, foreign] = [own!, other!].map((secret) => signature(secret, request, 0))
    const refusal = expect.objectContaining({ code: 'SKERRY_UNAUTHENTICATED' }) as Error
    for (const given of [foreign!, 'Skerry-HMAC x'])
      expect(() => check.verify(given, request)).toThrow(refusal)
    expect(() => check.calledIn(good!, 'a:1')).toThrow(refusal)
    expect(() => check.calledIn(foreign!, calledSignature(other!, foreign!, 'a:1'))).toThrow(
      refusal,
    )
  })

  test('stay while their file is broken, which is reported until it is fixed', async () => {
    const [env, file] = [new VirtualEnv(), `${await directory()}/secret`]
    await writeFile(file, 'a'.repeat(32))
    const secrets = await ClusterSecrets.open(file, env, logger)
    const before = secrets.current()
    const faultAfter = async (text: string) => {
      await writeFile(file, text)
      env.advance(1000)
      await expect.poll(() => env.timers, { interval: 2 }).toBe(1)
      return secrets.fault
    }
    expect([await faultAfter('short'), secrets.current()]).toEqual([
      expect.stringMatching(/^secretFile/),
      before,
    ])
    expect(await faultAfter('b'.repeat(33))).toBeUndefined()
    secrets.close()
    expect(env.timers).toBe(0)
  })
})

describe('capacity', () => {
  test('is shared up to a total, in turns among waiting callers', async () => {
    const [shares, given] = [new FairSemaphore({ total: 2, each: 2 }), [] as string[]]
    const release = await shares.take('a', 2)
    for (const name of ['a', 'a', 'b']) void shares.take(name, 1).then(() => given.push(name))
    void shares.take('c', 1)
    await passTime(new VirtualEnv(), 0)
    expect([given, shares.waiting]).toEqual([[], 4])
    release()
    release()
    await passTime(new VirtualEnv(), 0)
    expect([given, shares.held, shares.waiting]).toEqual([['a', 'b'], 2, 2])
  })

  test('holds the next read of a caller back for a turn after a large entry', async () => {
    const capacity = new Capacity()
    const read = vi.fn(() => ({
      path: 'a',
      created: 1n,
      updated: 0n,
      origin: '',
      data: '1'.repeat(70_000),
    }))
    const reads = ['c', 'c', 'd'].map(async (client) =>
      capacity.entry(client, read, () => Promise.resolve()),
    )
    expect(read).toHaveBeenCalledTimes(2)
    expect(await Promise.all(reads)).toMatchObject([{ path: 'a' }, { path: 'a' }, { path: 'a' }])
  })
})
