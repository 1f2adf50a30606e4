import { EVERYTHING } from '../../../core/path.ts'
import type { HttpClient } from '../protocol/http.ts'
import { isPivotPath } from '../protocol/keys.ts'
import { hostAndPort } from '../../../server/options/addresses.ts'
import { list, pattern, text, toggle, value, whole } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

const pivotPath = text('<path>', 'one path, or a glob that ends in its only *', (given) => {
  pattern.read('nodesKey', given)
  return given !== EVERYTHING && isPivotPath(given)
})

export const pivotOptions = group('Pivot protocol', {
  nodesKey: {
    kind: pivotPath,
    text: 'Path or glob where nodes of the [pivot protocol](coming-from/pivot.md) register, such as `things/*`. It is shared too.',
  },
  extraNodeUrls: {
    kind: list(hostAndPort),
    text: 'Further node of the pivot protocol to tell of changes: `host:port`.',
    flag: 'extraNode',
    default: [],
  },
  nodeHttps: {
    kind: toggle,
    text: 'Call the nodes of the pivot protocol by HTTPS, as `Config.SSL` of pivot does.',
    default: false,
  },
  nodeCheckIntervalMs: {
    kind: whole('<ms>', 1),
    text: 'How often nodes of the pivot protocol are checked, and leaders asked for news.',
    unset: '3000 for nodes, 30000 for leaders',
  },
  autoSyncOnStart: {
    kind: toggle,
    text: 'Pull from the leader at the start, rather than at its first news.',
    flag: false,
    default: true,
  },
  nativeLink: {
    kind: toggle,
    text: 'Offer native links, and use one with a leader that offers it.',
    flag: false,
    default: true,
  },
  httpClient: {
    kind: value<HttpClient>(
      'an object with request() and close()',
      (given) => typeof given?.request === 'function',
    ),
    text: 'Calls leaders and nodes in place of the built-in client. Native links bypass it, unless `nativeLink` is false.',
    unset: 'pooled; 500 ms to connect, 30 s and 1 s for each kB',
  },
})
