import { test } from 'vitest'
import { configSchema, expectGenerated, optionsPage } from './reference.ts'

test('the page of options is that of the table', () =>
  expectGenerated('docs/options.md', optionsPage()))

test('the schema of config files is that of the table', () =>
  expectGenerated('docs/config.schema.json', JSON.stringify(configSchema())))
