// @module-tag all-features
import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { declaredBy, featureOf } from './features.ts'
import { read, sources } from './sources.ts'

// The quick half of `without.test.ts`. Options, routes and commands of features show only there.

const LOADED = /^import (?!type )[^']*'(\.[^']*)'/gm
const IMPORTED = /(?:from |import ?\(?)'(\.[^']*)'/g

/** Lists the imports of other features in a test file and in its helpers. */
function undeclared(test: string, imports: RegExp, allowed: (file: string) => string[]) {
  const [files, faults] = [new Set([test]), [] as string[]]
  for (const file of files) {
    for (const [, name] of read(file).matchAll(imports)) {
      const target = posix.join(file, '..', name!)
      const feature = featureOf(target)
      if (feature !== undefined && ![test, file].flatMap(allowed).includes(feature))
        faults.push(`${test} does not declare ${feature}, but ${file} imports ${target}`)
      else if (/^test\/.*\.ts$/.test(target)) files.add(target)
    }
  }
  return faults
}

const tests = sources().filter((file) => file.endsWith('.test.ts'))

test('a test file loads only the features of its folder and of its module tags', () => {
  const whole = (file: string) => declaredBy(file)[0]
  expect(tests.flatMap((file) => undeclared(file, LOADED, whole))).toEqual([])
})

test('a test file imports types, and modules on demand, only of the features that it declares', () => {
  const all = (file: string) => declaredBy(file).flat()
  expect(tests.flatMap((file) => undeclared(file, IMPORTED, all))).toEqual([])
})
