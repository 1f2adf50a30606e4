import { skerryError } from '../../../core/errors.ts'
import type { Where } from '../../../core/query/options.ts'
import { isRecord } from '../../../core/value.ts'
import { file, type Kind, nested, object, oneOf, text } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

const MAX_WEBHOOKS = 100

/**
 * Sends each change of some paths to a URL.
 * @example { path: 'sales/*', url: 'https://books.example/in', secretFile: 'books.secret' }
 */
export interface WebhookOptions {
  /** A path, a glob, a subtree such as `sales/**`, or `**`. */
  readonly path: string
  readonly url: string
  /** A file with one `whsec_…` secret a line. Each of them signs every request. */
  readonly secretFile: string
  /** A file with one `Name: value` header a line, such as an API key. */
  readonly headersFile?: string | undefined
  /** The conditions that an entry must meet to be sent. Deletes are always sent. */
  readonly where?: Where | undefined
  /** With `start`, a new webhook also sends the existing entries. Default: `now`. */
  readonly from?: 'now' | 'start' | undefined
}

type Webhooks = Readonly<Record<string, WebhookOptions>>

const NAME = /^[\w.-]{1,64}$/
const hookName = text('<name>', 'a name', NAME)

const hook = object<WebhookOptions>(
  {
    path: text('<path>'),
    url: text('<url>'),
    secretFile: file,
    headersFile: file,
    where: nested(),
    from: oneOf('<from>', ['now', 'start']),
  },
  ['path', 'url', 'secretFile'],
)

const hooksByName: Kind<Webhooks, Webhooks> = {
  schema: { type: 'object', propertyNames: hookName.schema, additionalProperties: hook.schema },
  read(option, given) {
    // A misplaced value may be the URL, which can hold a secret. So these errors repeat none.
    const refusal = (why: string) => skerryError('OPTION_INVALID', option, 'used', why)
    if (!isRecord(given) || !Object.values(given).every(isRecord))
      throw refusal('use { NAME: { path, url, secretFile } }')
    const hooks = Object.entries(given)
    if (hooks.length > MAX_WEBHOOKS) throw refusal(`use at most ${MAX_WEBHOOKS}`)
    if (!hooks.every(([name]) => NAME.test(name)))
      throw refusal('use names of 1 to 64 of A-Z a-z 0-9 _ . -')
    return Object.fromEntries(
      hooks.map(([name, one]) => [name, hook.read(`webhooks.${name}`, one)]),
    )
  },
}

export const webhookOptions = group('Data', {
  webhooks: {
    kind: hooksByName,
    text: '[Webhooks](reference/webhooks.md) by name, each with `path`, `url` and `secretFile`.',
    default: {},
  },
})
