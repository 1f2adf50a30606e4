import { expect, test } from 'vitest'
import { isPermissionsChange, reasonIn } from '../../src/core/error-reasons.ts'

test.each([
  [{ reason: 'token-expired', message: 'its rights have changed' }, false],
  [{ reason: 'permissions-changed', message: 'it has expired' }, true],
  [{ message: 'its rights have changed' }, false],
])('the reason of %j decides, and not its message', (error, isChange) => {
  for (const answer of [error, JSON.stringify(error)])
    expect(isPermissionsChange(401, answer)).toBe(isChange)
})

test('the page of a proxy and the error of an application have no reason', () => {
  for (const body of ['<html>', 'null', '{}']) expect(isPermissionsChange(401, body)).toBe(false)
  expect(reasonIn({ reason: 'private' })).toBeUndefined()
})
