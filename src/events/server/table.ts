import {
  directory,
  file,
  list,
  nested,
  object,
  oneOf,
  text,
  toggle,
  whole,
} from '../../server/options/kinds.ts'
import { group } from '../../server/options/option.ts'
import { receiversByName } from '../../server/receivers/options.ts'
import type { ServerEventsOptions } from './options.ts'

/**
 * Posts the events of the log to a URL, in signed batches.
 * @example { url: 'https://books.example/in', secretFile: 'books.secret', by: 'device' }
 */
export interface UrlConsumerOptions {
  readonly url: string
  /** A file with one `whsec_…` secret a line. Each of them signs every request. */
  readonly secretFile: string
  /** A file with one `Name: value` header a line, such as an API key. */
  readonly headersFile?: string | undefined
  /** True lets the members share the consumer, and starts this one's worker. Default: true with the option `cluster`. */
  readonly shared?: boolean | undefined
  /** If not shared, true lets each member send all events. Default: only one of them does. */
  readonly perNode?: boolean | undefined
  /** If shared, the top-level field whose value chooses an event's member. Default: one member sends all events. */
  readonly by?: string | undefined
  /** Where a new consumer begins: `start`, `now`, an event key or an ISO 8601 time. Default: the oldest event. */
  readonly from?: string | undefined
  /** The most events in one request, from 1 to 10,000; default 100. */
  readonly batchSize?: number | undefined
  /** The time limit of a request, in milliseconds. Default: 15,000, and more for a large single event. */
  readonly timeoutMs?: number | undefined
  /** The statuses by which the receiver refuses events, which then become dead letters; default 413 and 422. */
  readonly deadLetterOn?: readonly number[] | undefined
}

const urlConsumer = object<UrlConsumerOptions>(
  {
    url: text('<url>'),
    secretFile: file,
    headersFile: file,
    shared: toggle,
    perNode: toggle,
    by: text('<field>', 'the name of a field'),
    from: text('<time>'),
    batchSize: whole('<number>', 1, 10_000),
    timeoutMs: whole('<ms>', 1, 3_600_000),
    deadLetterOn: list(whole('<status>', 400, 599)),
  },
  ['url', 'secretFile'],
)

export const eventOptions = group('Events', {
  events: {
    kind: nested<ServerEventsOptions>(),
    text: 'The options of [events](features/events.md) as one object. Any option of this group makes the node keep events.',
  },
  replicationFactor: {
    kind: whole('<number>', 1, 100),
    text: 'Copies of each event in the cluster.',
    into: 'events.replicationFactor',
    unset: 'none kept; else 1',
  },
  commitLevel: {
    kind: oneOf('<level>', ['ONE', 'QUORUM', 'ALL', 'LOCAL_QUORUM', 'EACH_QUORUM']),
    text: 'What a put waits for: `ONE`, `QUORUM`, `ALL`, `LOCAL_QUORUM` or `EACH_QUORUM`.',
    into: 'events.commitLevel',
    unset: '`QUORUM`',
  },
  otherZoneReplicas: {
    kind: whole('<number>', 0, 100),
    text: 'Copies of an event that go to other zones.',
    into: 'events.replicationStrategy.otherZoneReplicas',
    unset: '0',
  },
  otherRegionReplicas: {
    kind: whole('<number>', 0, 100),
    text: 'Copies of an event that go to other regions.',
    into: 'events.replicationStrategy.otherRegionReplicas',
    unset: '0',
  },
  eventInterval: {
    kind: oneOf('<duration>', ['P1D', 'PT3H', 'PT1H', 'PT15M', 'PT5M']),
    text: 'Length of an interval of the event log: `P1D`, `PT3H`, `PT1H`, `PT15M` or `PT5M`.',
    into: 'events.interval',
    unset: '`P1D`',
  },
  eventRetention: {
    kind: text(
      '<duration>',
      'a duration in days, weeks or hours, such as P400D, P52W or PT36H',
      /^P([1-9][0-9]{0,4}[DW]|T[1-9][0-9]{0,5}H)$/,
    ),
    text: 'Age from which [events are dropped](features/events.md#retention), such as `P400D`, `P52W` or `PT36H`.',
    into: 'events.retention',
    unset: 'never',
  },
  eventSubject: {
    kind: text('<field>', 'the name of a field'),
    text: 'Field of events [by which they can be read](features/events.md#read), such as `vehicle`.',
    into: 'events.subject',
  },
  eventExport: {
    kind: directory,
    text: 'Directory to which events are written before they are dropped.',
    into: 'events.exportDirectory',
  },
  consumers: {
    kind: receiversByName(urlConsumer, 'url, secretFile'),
    text: '[Consumers that post events to a URL](reference/events.md#consumers-with-a-url) by name, each with `url` and `secretFile`.',
    default: {},
  },
})
