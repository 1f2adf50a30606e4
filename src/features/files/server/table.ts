import { list, pattern, whole } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

export const fileOptions = group('Data', {
  keepFiles: {
    kind: list(pattern),
    text: 'Path or glob whose [files](features/files.md) are fetched before anybody asks for them.',
    default: [],
    unset: 'those of equal peers',
  },
  maxFileBytes: {
    kind: whole('<bytes>', 0),
    text: 'Size of the largest file that the node takes.',
    default: 1024 ** 3,
    unset: '1 GiB',
  },
  fileTtlMs: {
    kind: whole('<ms>', 1000),
    text: 'How long the node runs before it removes a file that nothing refers to.',
    default: 7 * 24 * 3_600_000,
    unset: '7 days',
  },
})
