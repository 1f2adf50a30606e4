import type { Where } from '../../../core/query/options.ts'
import { file, nested, object, oneOf, text } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'
import { receiversByName } from '../../../server/receivers/options.ts'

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

export const webhookOptions = group('Data', {
  webhooks: {
    kind: receiversByName(hook, 'path, url, secretFile'),
    text: '[Webhooks](reference/webhooks.md) by name, each with `path`, `url` and `secretFile`.',
    default: {},
  },
})
