import { directory, nested, oneOf, text, whole } from '../../server/options/kinds.ts'
import { group } from '../../server/options/option.ts'
import type { ServerEventsOptions } from './options.ts'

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
})
