import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { jsonOf } from '../../src/core/value.ts'

test('a plain value is written as JSON, without fields that are undefined', async () => {
  const values = fc.object({
    values: [
      fc.string(),
      fc.integer(),
      fc.double({ noNaN: true }),
      fc.boolean(),
      fc.constant(null),
    ],
    maxDepth: 4,
  })
  await fc.assert(
    fc.property(values, fc.string(), (value, name) => {
      fc.pre(!/Infinity/.test(JSON.stringify(flat(value))))
      const text = jsonOf({ ...value, [`${name}?`]: undefined })
      expect(JSON.parse(text)).toEqual(JSON.parse(JSON.stringify(value)))
    }),
  )
  const made = {
    at: new Date(0),
    of: new (class {
      n = 1
    })(),
    own: { toJSON: () => [1] },
  }
  expect(jsonOf(made)).toBe('{"at":"1970-01-01T00:00:00.000Z","of":{"n":1},"own":[1]}')
})

/** All values in it, numbers as text: JSON would say null for some. */
function flat(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return [String(value)]
  return Object.values(value).flatMap(flat)
}

test('a value that JSON cannot represent is refused at any depth', () => {
  const faults = [
    new Map(),
    new Set(),
    1n,
    NaN,
    Infinity,
    () => 1,
    Symbol('s'),
    [undefined],
    [1, , 2],
    // Such lists are said as something else.
    Object.assign([1], { toJSON: () => new Map() }),
  ]
  const places = [
    (fault: unknown) => ({ fault }),
    (fault: unknown) => [1, fault],
    (fault: unknown) => ({ a: { b: [{ fault }] }, c: 1 }),
    // Deeper than values are looked at before they are written.
    (fault: unknown) => Array.from({ length: 100 }).reduce((inner) => ({ inner }), { fault }),
  ]
  const silent = Object.assign([1], { toJSON: () => undefined })
  for (const fault of [...faults, undefined, silent]) {
    expect(() => jsonOf(fault)).toThrow(TypeError)
  }
  for (const fault of faults) {
    for (const place of places) expect(() => jsonOf(place(fault))).toThrow(TypeError)
  }
  const itself: unknown[] = []
  itself.push({ itself })
  expect(() => jsonOf(itself)).toThrow(TypeError)
})
