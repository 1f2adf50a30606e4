import { test } from 'vitest'
import { tokenFileSchema } from '../../src/server/tokens/schema.ts'
import { recordRows } from './records.ts'
import {
  commandsPage,
  configSchema,
  expectGenerated,
  markdownTable,
  optionsPage,
  routesPage,
} from './reference.ts'
import { retentionPage } from './retention.ts'

test('the page of options is that of the table', () =>
  expectGenerated('docs/reference/options.md', optionsPage()))

test('the schema of config files is that of the table', () =>
  expectGenerated('docs/config.schema.json', JSON.stringify(configSchema())))

test('the schema of token files is the one that they are checked against', () =>
  expectGenerated('docs/token-file.schema.json', JSON.stringify(tokenFileSchema)))

test('the page of commands is that of the command line', async () =>
  expectGenerated('docs/reference/commands.md', await commandsPage()))

test('the page of routes is that of the OpenAPI operations', () =>
  expectGenerated('docs/reference/routes.md', routesPage()))

test('the table of metadata records is that of their declarations', () =>
  expectGenerated(
    'src/store/README.md',
    markdownTable(['Name', 'Contents', 'Backup and restore', 'Used in'], recordRows()),
  ))

test('the page of retention is that of the decision tables', () =>
  expectGenerated('src/sync/retention/README.md', retentionPage()))
