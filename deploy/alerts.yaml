# Alert rules for Prometheus. `page` is for somebody now, `ticket` for working hours.
groups:
  - name: skerry
    rules:
      - alert: SkerryDown
        expr: up{job="skerry"} == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} does not answer.'
          description: Look at the process and its log. Data that it acknowledged is on its disk.

      - alert: SkerryNotReady
        expr: skerry_ready == 0 unless skerry_disk_writable == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} runs and does not serve.'
          description: GET /readyz answers a code that says why; docs/reference/errors.md has the remedy.

      - alert: SkerryDiskRefusesWrites
        expr: skerry_disk_writable == 0 or on (instance) skerry_findings{kind="disk-failed", from="", peer=""}
        for: 1m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} takes no writes, since its disk is full, fails or hangs, or its database is locked.'
          description: skerry status names the cause. If the disk is full, make room for at least 30 MB, and leave the node running. See docs/operate/runbook.md.

      - alert: SkerryDataDamaged
        expr: skerry_damaged_records > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} damaged records that no peer replaced.'
          description: Link a peer that has them, or restore a backup. See docs/operate/runbook.md.

      - alert: SkerryWritesLost
        expr: skerry_lost_writes == 1
        for: 0m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} has lost acknowledged writes, on its disk or in PostgreSQL.'
          description: Peers send back what they have. Take the rest from a backup, then restart the node.

      - alert: SkerrySpaceLow
        expr: |
          skerry_space_bytes{state="free"} < 1e9
            < ignoring (state) 0.1 * sum without (state) (skerry_space_bytes)
            and ignoring (state) skerry_disk_writable == 1
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has only {{ $value | humanize }}B left for its data.'
          description: Make room on its disk.

      - alert: SkerryPeerAway
        expr: max by (peer, from) (skerry_peer_away_seconds) >= 300
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.peer }} has been out of reach of {{ $labels.from }} for {{ $value | humanizeDuration }}.'
          description: Check its power, then its line. If it is gone for good, run `skerry forget {{ $labels.peer }}`.

      - alert: SkerryPeerLongAway
        expr: max by (peer, from) (skerry_peer_away_seconds) >= 3600
        for: 1m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.peer }} has been out of reach of {{ $labels.from }} for {{ $value | humanizeDuration }}.'
          description: Data that is written there meanwhile has no second copy.

      - alert: SkerryNoRights
        expr: max by (instance) (skerry_findings{kind="no-rights", from=""}) or max by (peer) (skerry_findings{kind="no-rights", from!=""})
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ or $labels.peer $labels.instance }} is not let in by a peer, or may not send a key to it.'
          description: '`skerry status --check` there names the peer. Check the token or the cluster secret.'

      - alert: SkerryLinkFlapping
        expr: skerry_link_recent_losses >= 5
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has lost its link with {{ $labels.peer }} {{ $value }} times in 15 minutes.'
          description: Check the line, the timeouts of proxies, and whether a node restarts.

      - alert: SkerryLinkSlow
        expr: skerry_link_late_seconds >= 300
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.peer }} is linked, but has not caught up with {{ $labels.instance }} for {{ $value | humanizeDuration }}.'
          description: After a long absence this passes. Otherwise more is written than the line carries.

      - alert: SkerryClockOff
        expr: max by (peer) (abs(skerry_peer_clock_offset_seconds)) >= 60
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: 'The clock of {{ $labels.peer }} is off by {{ $value | humanizeDuration }}.'
          description: Turn on time synchronisation there.

      # For peers that the rules above don't cover: Go nodes.
      - alert: SkerryPeerBehind
        expr: |
          max by (instance, peer) (skerry_link_lag_seconds) > 3600
            unless on (instance, peer) skerry_peer_away_seconds
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.peer }} misses changes of {{ $value | humanizeDuration }} ago.'
          description: If it is gone for good, run `skerry forget {{ $labels.peer }}`.

      - alert: SkerryPivotPeerAway
        expr: skerry_pivot_peer_healthy == 0
        for: 6m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.peer }} does not answer {{ $labels.instance }}, or is not compatible.'
          description: Check its power, then its line.

      - alert: SkerryLinksNotRunning
        expr: max by (node) (skerry_links_running) == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: 'No server runs the links of {{ $labels.node }}.'
          description: Nobody watches its fleet. Check its servers, and their PostgreSQL.

      # Findings without a rule of their own, and those of nodes that Prometheus may not reach.
      - alert: SkerryNeedsAttention
        expr: |
          skerry_findings{from="", kind!~"disk-.*|damaged|not-ready|lost-writes|space-low|away|cut-off|no-rights|flapping|slow|clock|access-files|events|standby|dead-letters|webhook"}
            or max by (kind, peer) (skerry_findings{kind=~"disk-.*|damaged", peer!=""})
            or skerry_findings{from="", kind=~"clock|events"} == 2
            or (max by (kind, peer) (skerry_findings{from!="", kind!="no-rights"}) unless on (kind) skerry_findings{from=""})
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ or $labels.peer $labels.instance }} needs attention: {{ $labels.kind }}.'
          description: '`skerry status --check` says what it is, and what to do.'

      # Without a schedule, it takes repeated backups, so that a single one before an upgrade raises no alert.
      - alert: SkerryBackupOld
        expr: |
          skerry_backup_age_seconds > 2 * skerry_backup_interval_seconds + 120
            or (skerry_backup_age_seconds > 2 * 86400 and resets(skerry_backup_age_seconds[30d]) > 1
              unless skerry_backup_interval_seconds)
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has had no backup for {{ $value | humanizeDuration }}.'
          description: With the option backup, `skerry status` names the cause. Otherwise check the timer that runs `skerry backup`.

      - alert: SkerryWebhookFailing
        expr: skerry_findings{from="", kind="webhook"}
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has a webhook that fails, or may have missed changes.'
          description: '`skerry webhook list` shows the cause.'

      - alert: SkerryAccessFilesBroken
        expr: skerry_access_files_ok == 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} can not read a file of tokens, keys or certificates.'
          description: It keeps using the last version that it could read. The log names the file.

      - alert: SkerryEventsUnderReplicated
        expr: skerry_events_under_replicated > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: '{{ $value }} events lack copies.'
          description: '`skerry events under-replicated` names them with the reason.'

      # Leave out a consumer that runs only at night, as in {consumer!="archive"}, and give it a rule of its own.
      - alert: SkerryConsumerBehind
        expr: skerry_events_consumer_lag_seconds > 3600
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'The consumer {{ $labels.consumer }} is {{ $value | humanizeDuration }} behind.'
          description: '`skerry status` shows whether it runs. If it is no longer needed, run `skerry events forget`.'

      - alert: SkerryDeadLetters
        expr: skerry_findings{from="", kind="dead-letters"}
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} knows of events that a consumer has set aside as dead letters.'
          description: '`skerry status --check` names the consumer, and the command that shows them. Replay the good ones.'

      - alert: SkerryErrors
        expr: |
          sum by (instance) (rate(skerry_http_requests_total{status=~"5..", route!="/readyz"}[5m]))
            > 0.01 * sum by (instance) (rate(skerry_http_requests_total[5m]))
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} answers more than 1 % of requests with an error.'
          description: The metric skerry_refusals_total has their codes, and the log one line a minute for each code.

      - alert: SkerryOverloaded
        expr: skerry_event_loop_lag_seconds{quantile="0.99"} > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} lets requests wait for {{ $value | humanizeDuration }}.'
          description: Its one thread is busy. Spread clients over more nodes, or find the heavy one.
