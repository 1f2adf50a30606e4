import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { nodeOptions } from '../../src/assembly/options.ts'
import { defaultText, type Option } from '../../src/server/options/option.ts'
import { read, root } from './sources.ts'

test('each option has its text and its default in the built type declarations, where editors find them', () => {
  const declarations = readdirSync(join(root, 'dist/src'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.d.ts'))
    .map((file) => read(join('dist/src', file)))
    .join('')
    .replaceAll('*\\/', '*/')
    .replaceAll('readonly ', '')
  const undescribed = Object.entries<Option>({ ...nodeOptions }).filter(([name, option]) => {
    const comment = `/** ${option.text} Default: ${defaultText(option)}. */`
    return !declarations.includes(`${comment}\n    ${name}: {`)
  })
  expect(undescribed.map(([name]) => name)).toEqual([])
})
