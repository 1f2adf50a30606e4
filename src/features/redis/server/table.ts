import { oneOf, text } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

export const redisOptions = group('A store on Redis', {
  redis: {
    isStorage: true,
    kind: text(
      '<url>',
      'redis://[user:password@]host:port[/database], redis+sentinel://… or redis+cluster://…; rediss for TLS',
    ),
    text: '[Redis or Valkey](features/redis.md#the-store) that keeps the data. Servers that share it are one node. Not together with `--data` or `--memory`.',
  },
  redisName: {
    kind: text('<name>', '1 to 200 of A-Z a-z 0-9 _ . : -', /^[A-Za-z0-9_.:-]{1,200}$/),
    text: 'Name of the store on that Redis.',
    needs: ['redis'],
    unset: '`default`',
  },
  redisDurability: {
    kind: oneOf('<kind>', ['full', 'relaxed']),
    text: '`relaxed` accepts a Redis that may lose acknowledged writes.',
    needs: ['redis'],
    unset: '`full`',
  },
})
