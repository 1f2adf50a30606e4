import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseRequest } from '../../src/core/protocol/requests-parser.ts'

test('the fast and the general parser read a request alike', async () => {
  const rest = fc.constantFrom(
    '',
    ' ',
    ',"commit":"ALL"',
    ',"timeoutMs":5',
    ',"data":2',
    ',"path":"b"',
  )
  const property = fc.property(
    fc.constantFrom('set', 'push', 'patch', 'delete'),
    fc.string({ unit: 'binary' }),
    fc.json(),
    rest,
    (op, path, data, more) => {
      const text = `{"id":7,"op":"${op}","path":${JSON.stringify(path)},"data":${data}${more}}`
      const request = parseRequest(text)
      // The quick parser lists no names, since it accepts only known ones.
      expect({ ...request, names: [] }).toEqual({ ...parseRequest(` ${text}`), names: [] })
      expect(request).toMatchObject({ id: 7, op, path: more.includes('path') ? 'b' : path })
      expect(JSON.parse(request.data)).toEqual((JSON.parse(text) as { data: unknown }).data)
    },
  )
  await fc.assert(property)
  for (const text of [
    '{"id":7,"op":"set","path":"a","data":}',
    '{"id":7,"op":"set","path":"a","data":1',
  ])
    expect(() => parseRequest(text)).toThrow(
      expect.objectContaining({ code: 'SKERRY_JSON_INVALID' }),
    )
})
