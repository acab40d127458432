# Alerts for the metrics of Cortado's nodes. Numbers that depend on the configuration of the nodes say
# so. Check this file with:
#
#   promtool check rules alerts.yml
#   promtool test rules alerts_test.yml
#
# `critical`: data can't be acknowledged or read now, or soon; wake somebody.
# `warning`:  look at it today; the cluster works, or a part of it does not.
# `info`:     no action is urgent.
#
# Figures of a stream come from its coordinator. When another node takes the stream over, they continue
# under that node's `instance`; so rules about streams group by `cluster` and `stream`.
#
# A counter with labels appears when it first counts something, so `increase` does not see that first
# step. Rules about rare events subtract the value of the past instead, if there is one. After a restart
# the difference is negative, and the count since the start is taken. So these rules may fire for some
# minutes when Prometheus scrapes a cluster for the first time that has such events behind it.

groups:
  - name: cortado-cluster
    rules:
      - alert: CortadoNodeDoesNotAnswer
        expr: up{job=~"cortado.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not answer /metrics'
          description: >-
            Its process has ended, or its port can't be reached from Prometheus. Run `cortado nodes`: if it
            shows the node as down, read the node's log and start it; if it shows the node as alive, check
            `http_bind` and `http_readers` in its configuration.

      - alert: CortadoMemberDown
        # Most of the nodes that answer say so: one that is cut off sees all others as down. Drained nodes
        # are no members any more, so they do not count.
        expr: avg by (cluster, member) (cortado_member_down) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.member }} of {{ $labels.cluster }} is down'
          description: >-
            Nothing has brought it back within a minute. `cortado log` says why the supervisor left it alone.
            Read its log and start it, or run `cortado forget {{ $labels.member }}` if it will not return.

      - alert: CortadoMemberIll
        # All nodes report the same members.
        expr: max by (cluster, member, illness) (cortado_member_ill) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.member }} is ill: {{ $labels.illness }}'
          description: >-
            It answers membership datagrams but can do no work; other nodes have its roles. Check its processor
            and log (loop), its disk (disk), whether UDP passes to and from its peer port (links), or its clock
            (clock). The supervisor restarts it after 30 s if it can, unless the cause is the clock.

      - alert: CortadoRefillTakesLong
        # Raise `for` if your nodes need longer to copy a whole disk.
        expr: max by (cluster) (cortado_members_refilling) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'A member of {{ $labels.cluster }} is still being refilled'
          description: >-
            It counts for no quorum, and some data may have only one copy. A refill needs all members.
            `cortado nodes` names those that it waits for: start them, or forget those that will not return.

      - alert: CortadoNoLossTolerated
        # Raise `for` if your nodes need longer to copy a whole disk.
        expr: max by (cluster) (cortado_losses_tolerated) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} cannot lose another node'
          description: >-
            The next failure may stop queries or writes. Start the nodes that `cortado nodes` shows as down,
            free the disks that it shows as full, or add nodes.

      - alert: CortadoTooFewCopies
        expr: max by (cluster) (cortado_copies_too_few) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} acknowledges data that only one disk has'
          description: >-
            The loss of one disk may lose data, although the cluster has the members for more copies. Run
            `cortado raise-copies`.

      - alert: CortadoPossibleLoss
        expr: max by (cluster) (cortado_loss_unaccepted) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.cluster }} may have lost acknowledged events'
          description: >-
            Lost disks may have had their last copies, so no stream answers queries. Put back the data folders
            that still exist, and run `cortado accept-loss`.

      - alert: CortadoNoZoneLossTolerated
        expr: max by (cluster) (cortado_zone_loss_tolerated) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} has zones, and cannot lose one'
          description: >-
            That takes a zone for each member, more zones than `min_copies`, and fewer than half of the
            members in each zone. `cortado nodes` shows the zones.

      - alert: CortadoCatalogUnavailable
        expr: max by (cluster) (cortado_catalog_available) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The catalog of {{ $labels.cluster }} is unavailable'
          description: >-
            Statements over tables, streams and views wait. Running publishers go on. `cortado nodes` says which
            nodes to start, or which node has commits that the leader lacks.

      - alert: CortadoTooFewAlive
        # 2 is the default of `min_copies`. The node that sees the most members counts: one that is cut
        # off sees only itself.
        expr: max by (cluster) (cortado_members{state="alive"}) < 2
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'only {{ $value }} members of {{ $labels.cluster }} are alive'
          description: >-
            Fewer nodes than `min_copies` are alive: no batch is acknowledged, and clients wait. Start nodes
            now (`cortado nodes` names those that are down or ill).

      - alert: CortadoMajorityLost
        expr: >-
          max by (cluster) (sum by (cluster, instance) (cortado_members{state=~"alive|draining"}))
            <= 0.5 * max by (cluster) (sum by (cluster, instance) (cortado_members))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'only {{ $value }} members of {{ $labels.cluster }} work, which is no majority'
          description: >-
            No ill node is restarted before more than half of the members answer. Start the nodes that
            `cortado nodes` shows as down, or forget those that are out and will not return.

      - alert: CortadoNoSupervisor
        # A node that still reads its log has neither of the two metrics.
        expr: cortado_loop_answers unless on (cluster, job, instance) cortado_supervisor_term
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} knows no supervisor'
          description: >-
            An election takes seconds. Without a supervisor no dead node is brought back. Check with
            `cortado nodes` whether members are down, and whether UDP passes between the nodes' gossip ports.

      - alert: CortadoViewsDiffer
        expr: >-
          max by (cluster) (cortado_members{state="alive"})
            - min by (cluster) (cortado_members{state="alive"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'nodes of {{ $labels.cluster }} disagree about who is alive'
          description: >-
            The network between nodes is cut, at least in one direction. Compare `cortado nodes --connect`
            at each node, and check that UDP passes between all gossip and peer ports.

      - alert: CortadoCrashLooping
        expr: max by (cluster, member) (cortado_member_crash_looping) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.member }} of {{ $labels.cluster }} is crash-looping'
          description: >-
            It was started three times within five minutes and is not started again. Read its log, repair it,
            and run `cortado local start {{ $labels.member }}` or start its container or unit.

      - alert: CortadoRestarts
        # Counts all starts, also those by systemd or Kubernetes, of which the supervisor knows nothing.
        expr: changes(process_start_time_seconds{job=~"cortado.*"}[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} was started {{ $value }} times within an hour'
          description: >-
            Its process ends again and again. Look at the end of its log, at the kernel's log (lack of memory),
            and at the health check of the program that starts it.

      - alert: CortadoRevivalStorm
        # Two nodes may each be revived twice in a quarter of an hour without being crash-looping.
        expr: >-
          sum by (cluster) (
            (cortado_happenings_total{event="revived"}
              - cortado_happenings_total{event="revived"} offset 15m >= 0)
            or cortado_happenings_total{event="revived"}
          ) > 4
        labels: {severity: warning}
        annotations:
          summary: 'nodes of {{ $labels.cluster }} were started {{ $value }} times within 15 minutes'
          description: >-
            Nodes die again and again, or are ended by their health check. `cortado log` says which ones and
            when; look for lack of memory, a full or slow disk, and panics in their logs.

      - alert: CortadoReviveFails
        expr: >-
          sum by (cluster) (
            (cortado_happenings_total{event="revive_failed"}
              - cortado_happenings_total{event="revive_failed"} offset 10m >= 0)
            or cortado_happenings_total{event="revive_failed"}
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: 'the supervisor of {{ $labels.cluster }} can not start a node'
          description: >-
            `cortado log` has the reason: the program is not there, the disk is full, or the container engine
            does not answer. The supervisor repeats the start every 30 s at most.

      - alert: CortadoStartTakesLong
        # Before it has read its log, a node answers over HTTP and does nothing else.
        expr: cortado_build_info unless on (cluster, job, instance) cortado_loop_answers
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has been starting for 5 minutes'
          description: >-
            It reads its log or waits for the address of its host name. Its own log says which; a slow disk
            and a name that can't be looked up are the usual causes.

      - alert: CortadoLoopDoesNotAnswer
        expr: cortado_loop_answers == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'the loop of {{ $labels.instance }} does not answer'
          description: >-
            The node gives no figures within a second, so it works on nothing. Look at its processor and its
            log; `cortado-node health --config node.toml` on its machine names the problem. The supervisor
            restarts it after 30 s if it can.

      - alert: CortadoVersionsDiffer
        expr: count by (cluster) (count by (cluster, version, protocol) (cortado_build_info)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'nodes of {{ $labels.cluster }} run {{ $value }} versions'
          description: >-
            An upgrade was not finished, or a node came back with an old program. Update the nodes
            that have the old version, one after the other. `cortado nodes` shows them.

  - name: cortado-disk
    rules:
      - alert: CortadoDiskFull
        expr: cortado_disk_free_bytes < cortado_disk_reserve_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize1024 }}B free'
          description: >-
            The node refuses batches until its disk has its reserve again; the rest continues. Free space, or
            drop jobs that have ended (`cortado delete JOB`). No restart is needed.

      - alert: CortadoDiskNearlyFull
        # The log takes space in segments of 64 MiB; a busy node fills one in seconds.
        expr: cortado_disk_free_bytes - cortado_disk_reserve_bytes < 2 * 1024 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize1024 }}B free'
          description: >-
            Below its reserve (`disk_reserve_mib`) the node takes no batches. Free space, delete jobs, or
            shorten `job_ttl_seconds` or the retention of streams.

      - alert: CortadoDiskFills
        expr: >-
          predict_linear(cortado_disk_free_bytes[1h], 4 * 3600) < cortado_disk_reserve_bytes
            and deriv(cortado_disk_free_bytes[15m]) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.instance }} will be full within 4 hours'
          description: >-
            It filled at this rate for an hour. Compare `cortado_data_bytes`: if the node's data grows, look at
            running jobs (`cortado jobs`); if not, another program fills the disk.

      - alert: CortadoSyncSlow
        # A group of records takes about 1 ms on an SSD and 30 ms on a disk that turns. A node whose disk
        # takes more than 2 s is ill.
        expr: >-
          histogram_quantile(0.99,
            sum by (cluster, job, instance, le) (rate(cortado_log_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'writing to the log of {{ $labels.instance }} takes {{ $value | humanizeDuration }}'
          description: >-
            One of a hundred syncs takes at least this long, and batches wait for it. Look for another
            program that uses the disk, and check the disk; a node whose disk hangs is ill.

  - name: cortado-batches
    rules:
      - alert: CortadoBatchesWait
        expr: max_over_time(cortado_batches_waiting[2m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'batches wait at {{ $labels.instance }}'
          description: >-
            Their jobs are queued behind others, or their specifications are out of reach. `cortado jobs` shows
            the queue and `cortado explain JOB` the reason. Cancel a job, or raise `max_running_jobs`.

      - alert: CortadoBatchesRetried
        expr: >-
          sum by (cluster, job, instance) (rate(cortado_batches_total{outcome="retry"}[5m]))
            > 0.5 * sum by (cluster, job, instance) (rate(cortado_batches_total[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} sends most batches back'
          description: >-
            Clients have to send them again: too few copies can be made, a disk is full, or the node does not
            keep up. Clients print the reason, and `cortado explain JOB` has it, too.

      - alert: CortadoBatchesRefused
        # A wrong plan is refused once or twice; this many batches come from a program that goes on.
        expr: >-
          sum by (cluster) (
            (cortado_batches_total{outcome="refused"} - cortado_batches_total{outcome="refused"} offset 10m >= 0)
            or cortado_batches_total{outcome="refused"}
          ) > 10
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} has refused {{ $value }} batches for good within 10 minutes'
          description: >-
            No node will take these batches: their job has ended, they contradict others of the same number,
            or a publisher's clock is wrong. The clients that sent them print the reason.

      - alert: CortadoAcknowledgeSlow
        expr: >-
          histogram_quantile(0.99,
            sum by (cluster, job, instance, le) (rate(cortado_batch_acknowledge_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'acknowledgements of {{ $labels.instance }} take {{ $value | humanizeDuration }}'
          description: >-
            One of a hundred batches takes at least this long until it is on enough disks. Compare the time of
            syncs of all nodes, the queues and the processor time; the slowest of the needed copies decides.

      - alert: CortadoQueueFull
        expr: cortado_queue_length / cortado_queue_limit > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the queue of {{ $labels.queue }} of {{ $labels.instance }} is full'
          description: >-
            Clients send faster than the node works, or the node waits for its peers or its disk. Check the
            time of syncs and the processor; add nodes if both are well, or limit uploads (`--upload-rate`).

      - alert: CortadoMovesStall
        # The number falls while entries move.
        expr: >-
          min_over_time(cortado_entries_moving[15m]) > 0
            and delta(cortado_entries_moving[15m]) >= 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} entries do not leave {{ $labels.instance }}'
          description: >-
            Their owners take none of them. `cortado ring` names the owners; check that they are alive, that
            their disks have space, and that their peer ports can be reached. Restart no node meanwhile.

  - name: cortado-certificates
    rules:
      - alert: CortadoCertificateExpiresSoon
        # Less than the 30 days at which certificates for HTTP are commonly renewed.
        expr: cortado_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The certificate {{ $labels.certificate }} of {{ $labels.instance }} has less than 21 days left'
          description: >-
            New connections fail with an expired certificate. Replace the file, then send SIGHUP or restart the
            node. For `node`, `peer_ca` and `client_ca`, see "Replacing the authorities" in docs/reference/security.md.

      - alert: CortadoCertificateExpiresNow
        expr: cortado_certificate_expiry_timestamp_seconds - time() < 3 * 86400
        labels: {severity: critical}
        annotations:
          summary: 'The certificate {{ $labels.certificate }} of {{ $labels.instance }} has less than 3 days left'
          description: >-
            New connections fail with an expired certificate. Replace the file, then send SIGHUP or restart the
            node. For `node`, `peer_ca` and `client_ca`, see "Replacing the authorities" in docs/reference/security.md.

  - name: cortado-refusals
    rules:
      - alert: CortadoConnectionsRefused
        # Kinds that happen without any fault (a peer that restarts, a slow network) are left out.
        expr: >-
          sum by (cluster, job, instance, port, kind) (
            increase(cortado_refused_total{port!="datagram", kind!~"busy|timeout|closed"}[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses connections at its {{ $labels.port }} port: {{ $labels.kind }}'
          description: >-
            A program with a wrong certificate, cluster or version goes on trying. The line `connection
            refused` in the node's log has its address. After new certificates: did all nodes get SIGHUP?

      - alert: CortadoTooManyConnections
        expr: >-
          sum by (cluster, job, instance, port) (increase(cortado_refused_total{kind="busy"}[15m])) > 0
            or sum by (cluster, job, instance) (cortado_http_connections / cortado_http_connections_limit) > 0.9
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has too many connections'
          description: >-
            The connections of clients are used up (a node takes 1,024), or nine tenths of those of HTTP. Look for programs that open connections and do not close them.

      - alert: CortadoDatagramsForged
        expr: >-
          sum by (cluster, job, instance, kind) (
            increase(cortado_refused_total{port="datagram", kind=~"forged|malformed|future"}[15m])) > 20
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} drops datagrams: {{ $labels.kind }}'
          description: >-
            Somebody who is no member sends to its gossip port, a node has an old certificate (forged), or a
            clock is ahead (future). Compare clocks, and let only nodes reach this port.

  - name: cortado-streams
    rules:
      - alert: CortadoStreamLags
        # Windows close `lateness` (2 s in the built-in plan) after their end. A publisher that is idle
        # holds no watermark back, and no metric is there when all have ended.
        expr: max by (cluster, stream) (cortado_stream_watermark_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'stream {{ $labels.stream }} is {{ $value | humanizeDuration }} behind'
          description: >-
            Its windows do not close. `cortado events status` says what it waits for: a publisher that sends old
            events or has a gap, slots that are being folded, or replicas that are away.

      - alert: CortadoStreamWindowsOverdue
        expr: max by (cluster, stream) (cortado_stream_window_overdue_seconds) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'a window of stream {{ $labels.stream }} has waited for {{ $value | humanizeDuration }}'
          description: >-
            All its events are there, and it is not published. `cortado events status` says what the stream waits
            for: replicas that are away, or a round that fails; the coordinator's log has the reason.

      - alert: CortadoStreamStalled
        expr: max by (cluster, stream, cause) (cortado_stream_stalled_seconds) > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'stream {{ $labels.stream }} has been stalled for {{ $value | humanizeDuration }} ({{ $labels.cause }})'
          description: >-
            It has work to do, and does not advance. `cortado events status` says why, and what to do. A stream
            that is `full` or `suspended` takes no events meanwhile, and one that is `disputed` answers no queries.

      - alert: CortadoStreamWindowsSlow
        # A round takes 0.1 s at least, and usually less than one.
        expr: >-
          histogram_quantile(0.99,
            sum by (cluster, stream, le) (rate(cortado_stream_window_close_seconds_bucket[10m]))) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'windows of stream {{ $labels.stream }} are published {{ $value | humanizeDuration }} late'
          description: >-
            One of a hundred windows waits so long after the watermark has passed its end. Compare the times of
            tasks (`fold_windows`, `publish`), the processor time and the time of syncs of all nodes.

      - alert: CortadoStreamPublisherGap
        # Batches overtake each other, so a gap for a moment is usual. After 10 minutes (`seal`) a silent
        # publisher is sealed.
        expr: max by (cluster, stream) (cortado_stream_publishers{state="gap"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} publishers of stream {{ $labels.stream }} have a gap'
          description: >-
            A batch is missing, so those behind it do not count yet. `cortado events status` names the
            publisher; start it again under its name with the same options, and it sends the batch.

      - alert: CortadoStreamDeadLetters
        # Any new one within a quarter of an hour. A new stream may have some at its first scrape.
        expr: >-
          max by (cluster, stream) (cortado_stream_events{outcome="dead"})
            > (max by (cluster, stream) (max_over_time(cortado_stream_events{outcome="dead"}[5m] offset 15m))
              or 0 * max by (cluster, stream) (cortado_stream_events{outcome="dead"}))
        labels: {severity: warning}
        annotations:
          summary: 'stream {{ $labels.stream }} has new dead letters, which count nowhere'
          description: >-
            `cortado_stream_dead_letters` has them by class, and `cortado events dead` their reasons. If the schemas are wrong, mend them, run `cortado events
            reload --schemas DIR` and `cortado events dead replay`; otherwise repair the publisher.

      - alert: CortadoStreamEventsTooLate
        expr: sum by (cluster, stream) (delta(cortado_stream_events{outcome="retired"}[15m])) > 0
        labels: {severity: info}
        annotations:
          summary: 'events of stream {{ $labels.stream }} came after their windows were retired'
          description: >-
            They are not counted. A publisher was away for longer than `retention`, or sends old files: use a
            plan with a longer retention if such events should count.

      - alert: CortadoWebhookRowsFail
        # The count starts again when another node takes the stream over.
        expr: sum by (cluster, stream, output) (increase(cortado_stream_webhook_rows{outcome="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'the webhook of {{ $labels.output }} of stream {{ $labels.stream }} does not take rows'
          description: >-
            After the last attempt these rows are dead letters. `cortado events status` has the last error.
            Repair the receiver, then run `cortado events dead replay --reason "not delivered"`.

      - alert: CortadoWebhookStalls
        expr: >-
          sum by (cluster, stream, output) (min_over_time(cortado_stream_webhook_rows{outcome="waiting"}[5m])) > 0
            unless sum by (cluster, stream, output) (
              increase(cortado_stream_webhook_rows{outcome="delivered"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} rows of {{ $labels.output }} wait for their webhook'
          description: >-
            It has taken none for ten minutes; rows become dead letters after the last attempt. `cortado events
            status` has the last error. Check that the receiver runs and that nodes reach it.

  - name: cortado-process
    rules:
      - alert: CortadoMemoryHigh
        # A node needs a little more than its `memory_mib`, which is half of this limit by default. Of several
        # nodes on one machine, each may use a part of it only: write your own number here then.
        expr: process_resident_memory_bytes / on (cluster, job, instance) cortado_memory_limit_bytes > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory'
          description: >-
            Folds of large jobs and ids of streams take it. Look at `cortado jobs`; lower `memory_mib` if the
            machine needs the memory for other programs, before the kernel ends the node.

      - alert: CortadoJobMemoryFull
        expr: cortado_job_memory_bytes{part="plans"} / cortado_job_memory_limit_bytes > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'plans and file lists fill {{ $value | humanizePercentage }} of their memory at {{ $labels.instance }}'
          description: >-
            New jobs are refused when it is full. Delete jobs that have ended (`cortado delete JOB`), shorten
            `job_ttl_seconds`, or raise `memory_mib`.

      - alert: CortadoFilesHigh
        expr: process_open_fds{job=~"cortado.*"} / process_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has opened {{ $value | humanizePercentage }} of the files that it may'
          description: >-
            At the limit (`ulimit -n`, `LimitNOFILE`) connections are not accepted. Raise the limit, and
            compare `cortado_http_connections`: readers over HTTP are the usual reason.
