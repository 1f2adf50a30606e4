import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ClockCache } from '../../src/store/reads/cache.ts'

describe('a cache', () => {
  test('returns the value that was put last', () => {
    const cache = new ClockCache<number>(100)
    cache.set('a', 1, 10)
    cache.set('a', 2, 10)
    expect(cache.get('a')).toBe(2)
    expect(cache.get('b')).toBeUndefined()
  })

  test('keeps recently used values, and drops unused ones', () => {
    const cache = new ClockCache<number>(100)
    cache.set('used', 1, 10)
    cache.set('unused', 1, 10)
    for (let i = 0; i < 50; i++) {
      cache.set(`x${i}`, i, 10)
      expect(cache.get('used')).toBe(1)
    }
    expect(cache.get('unused')).toBeUndefined()
  })

  test('drops the old value of a key whose new value is too large to cache', () => {
    const cache = new ClockCache<number>(100)
    cache.set('a', 1, 10)
    cache.set('a', 2, 90)
    expect(cache.get('a')).toBeUndefined()
  })

  test('has room for exactly its bound, whatever was replaced or deleted', () => {
    const cache = new ClockCache<number>(100)
    cache.set('a', 1, 10)
    cache.set('a', 2, 50)
    cache.set('b', 1, 30)
    cache.delete('a')
    cache.set('c', 1, 40)
    cache.set('d', 1, 30)
    expect(['b', 'c', 'd'].map((key) => cache.get(key))).toEqual([1, 1, 1])
    cache.set('e', 1, 1)
    expect([cache.count, cache.get('e')]).toEqual([3, 1])
    cache.clear()
    expect([cache.count, cache.get('e')]).toEqual([0, undefined])
  })

  test('never holds more than its bound, nor a value that was replaced', async () => {
    const steps = fc.array(
      fc.record({ key: fc.constantFrom(...'abcdefgh'), size: fc.nat(60), read: fc.boolean() }),
      { maxLength: 100 },
    )
    await fc.assert(
      fc.property(steps, (list) => {
        const cache = new ClockCache<{ step: number }>(100)
        const newest = new Map<string, { step: number }>()
        const sizes = new Map<string, number>()
        for (const [step, { key, size, read }] of list.entries()) {
          if (read) {
            expect([newest.get(key), undefined]).toContain(cache.get(key))
          } else {
            newest.set(key, { step })
            sizes.set(key, size)
            cache.set(key, newest.get(key)!, size)
          }
        }
        // Asking moves items about, but can't make more of them.
        const held = [...'abcdefgh'].filter((key) => cache.get(key) !== undefined)
        const total = held.reduce((sum, key) => sum + sizes.get(key)!, 0)
        expect(total).toBeLessThanOrEqual(100)
        expect(cache.count).toBeLessThanOrEqual(held.length)
      }),
    )
  })
})
