# Prometheus alerting rules for Synod. Adjust the thresholds to your needs. The
# rules assume that the nodes are scraped as the job "synod", at least every 30
# seconds. With several clusters, give their targets the label "cluster".
# Each runbook annotation is a command whose output shows the next step.
groups:
  - name: synod
    rules:
      - alert: SynodUnwatched
        expr: absent(up{job="synod"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            no scrape target has the job "synod", so a node failure could go
            unnoticed
          runbook: "set that job label as described in docs/operations/monitoring.md"
      - alert: SynodNodeDown
        expr: up{job="synod"} == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          runbook: systemctl status synodd; synodctl node list
      - alert: SynodNoLeader
        expr: max by (job, cluster) (synod_raft_has_leader) == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: the cluster has no leader; replication is stopped
          runbook: synodctl doctor
      - alert: SynodNodeIsolated
        expr: >-
          synod_raft_has_leader == 0 and on (job, cluster)
          synod_raft_has_leader == 1
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the leader"
          runbook: synodctl status
      # Without their own labels, one cluster would hide the failure of another.
      - alert: SynodClustersMixed
        expr: sum by (job, cluster) (synod_raft_is_leader) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} clusters are scraped with the same labels"
          runbook: "set the label cluster as described in docs/operations/monitoring.md"
      - alert: SynodPeerMissing
        expr: synod_members_silent > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }} cannot reach {{ $value }} of the other nodes
          runbook: synodctl doctor
      - alert: SynodBulkPortClosed
        expr: synod_members_bulk_down > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }} lacks a bulk connection, so a node could not
            be added or rebuilt
          runbook: synodctl status
      - alert: SynodSecretStoreFailing
        expr: synod_secret_store_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read from a secret store"
          runbook: synodctl doctor
      # The threshold suits daily backups. A cluster without any also fires.
      - alert: SynodBackupOverdue
        expr: >-
          time() - max by (job, cluster)
          (synod_backup_last_success_timestamp_seconds) > 26 * 3600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: the cluster has no backup from the last 26 hours
          runbook: systemctl status synod-backup.timer synod-backup.service
      - alert: SynodErasureOverdue
        expr: max by (job, cluster) (synod_erasures_overdue) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: >-
            erasures whose data is still on a node after their deadline:
            {{ $value }}
          runbook: synodctl status
      - alert: SynodRetentionHeld
        expr: max by (job, cluster, kind) (synod_retention_holders) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: >-
            data is kept beyond its retention period ({{ $labels.kind }}:
            {{ $value }})
          runbook: synodctl status
      - alert: SynodMembersDiffer
        expr: synod_members_differ == 1
        labels: { severity: warning }
        annotations:
          summary: >-
            the members in the node file of {{ $labels.instance }} differ from
            the cluster membership
          runbook: synodctl status
      - alert: SynodLeaderFlapping
        expr: increase(synod_raft_leader_changes_total[10m]) > 5
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }} saw more than five leader changes in ten
            minutes
          runbook: synodctl events --type leader_elected
      # With few writes, a single slow one sets the p99 for five minutes.
      - alert: SynodFsyncSlow
        expr: >-
          histogram_quantile(0.99,
          rate(synod_raft_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "fsync is slow on {{ $labels.instance }}"
          runbook: synodctl doctor
      - alert: SynodLogNearlyFull
        expr: synod_store_log_bytes / synod_store_log_limit_bytes > 0.75
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            the change log of {{ $labels.instance }} is
            {{ $value | humanizePercentage }} full; sources wait from 80%
          runbook: synodctl sync lag
      - alert: SynodStateNearlyFull
        expr: synod_store_state_bytes / synod_store_state_limit_bytes > 0.75
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            the state store of {{ $labels.instance }} is
            {{ $value | humanizePercentage }} full; sources wait from 80%
          runbook: synodctl status
      - alert: SynodStoreFull
        expr: synod_store_full == 1 unless ignoring(store) synod_store_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            the {{ $labels.store }} store of {{ $labels.instance }} has reached
            its limit and is refusing changes
          runbook: synodctl limit list
      - alert: SynodDiskFilling
        expr: synod_store_volume_free_bytes / synod_store_volume_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            the {{ $labels.store }} disk of {{ $labels.instance }} has less than
            10% free space
          runbook: synodctl limit list
      - alert: SynodDiskNearlyFull
        expr: synod_store_disk_low == 1 unless synod_store_disk_full == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "the disk of {{ $labels.instance }} is nearly full"
          runbook: synodctl status
      - alert: SynodDiskFull
        expr: synod_store_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: >-
            the disk of {{ $labels.instance }} is full and the node is refusing
            changes
          runbook: synodctl status
      - alert: SynodStaleReader
        expr: synod_store_oldest_reader_txn_age_seconds > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            a long-running read transaction on the {{ $labels.store }} store of
            {{ $labels.instance }} prevents space from being reused
          runbook: >-
            stop any process that copies or reads the data directory; synodctl
            status
      - alert: SynodQueueNearlyFull
        expr: synod_queue_depth / synod_queue_limit > 0.75
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }}: the queue "{{ $labels.queue }}" is
            {{ $value | humanizePercentage }} full
          runbook: synodctl doctor
      - alert: SynodAuthFailures
        expr: increase(synod_auth_failures_total[10m]) > 10
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }} is rejecting client certificates (at:
            {{ $labels.at }})
          runbook: synodctl doctor
      - alert: SynodCertExpiry
        expr: >-
          synod_tls_cert_expiry_timestamp_seconds > 0 and
          synod_tls_cert_expiry_timestamp_seconds - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: >-
            the {{ $labels.role }} certificate of {{ $labels.instance }} expires
            in less than 30 days; new TLS connections will then fail
          runbook: synodctl check cert
      - alert: SynodStateBehind
        expr: synod_raft_commit_index - synod_decided_index > 10000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }} is falling behind in processing committed log
            entries
          runbook: synodctl doctor
      - alert: SynodClockOff
        expr: synod_capture_clock_off == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            the clock of {{ $labels.side }} is skewed; its conflicts are
            resolved by the order of the sides in the sync, not by timestamp
          runbook: synodctl events --type clock_off
      # SynodTargetStuck is the equivalent for targets.
      - alert: SynodCaptureStalled
        expr: >-
          max by (cluster, task)
          (max_over_time(synod_task_stalled_seconds{task=~".*/capture"}[2m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.task }} is making no progress"
          runbook: synodctl status
      # A task does not count as blocked while it is retrying.
      - alert: SynodTaskBlocked
        expr: max by (cluster, task) (max_over_time(synod_task_blocked[1m])) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.task }} is blocked and needs manual intervention"
          runbook: synodctl status
      # If no node can reach the source, the task moves every minute.
      - alert: SynodCaptureDisconnected
        expr: max by (cluster, side) (last_over_time(synod_capture_connected[1m])) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "capture is disconnected from {{ $labels.side }}"
          runbook: synodctl connection test {{ $labels.side }}
      # If a node detects a gap as it takes over a task, its counter starts at 1
      # and increase() misses it. The second clause detects such a new series.
      - alert: SynodGap
        expr: >-
          increase(synod_capture_gaps_total[1h]) > 0 or
          synod_capture_gaps_total > 0 and
          count_over_time(synod_capture_gaps_total[1h]) < on (job, instance)
          group_left sum_over_time(up[1h])
        labels: { severity: warning }
        annotations:
          summary: >-
            the replication position in {{ $labels.side }} was lost, which
            requires a resynchronization
          runbook: synodctl gap list
      - alert: SynodSchemaPending
        expr: max by (cluster, connection) (synod_schema_changes_pending) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            a schema change awaits the other sides or your decision in
            {{ $labels.connection }}
          runbook: synodctl schema pending
      - alert: SynodTableHeld
        expr: max by (cluster, connection) (synod_tables_held) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.connection }} cannot write a table, whose changes
            accumulate in the change log
          runbook: synodctl status
      - alert: SynodHealBlocked
        expr: synod_capture_heal_blocked == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "resynchronization of {{ $labels.side }} is blocked"
          runbook: synodctl status
      - alert: SynodHealing
        expr: synod_capture_healing_tables > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.side }} has been resynchronizing for over an hour;
            {{ $value }} tables remain
          runbook: synodctl status
      - alert: SynodSourceRetentionGrowing
        expr: synod_capture_source_retained_bytes > 1e10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.side }} is retaining {{ $value | humanize1024 }}B of log
            for Synod
          runbook: synodctl status
      - alert: SynodLagHigh
        expr: >-
          histogram_quantile(0.99, sum by (cluster, sync, side, le)
          (rate(synod_lag_seconds_bucket[5m]))) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            replication lag of sync {{ $labels.sync }} to {{ $labels.side }} is
            high
          runbook: synodctl sync lag {{ $labels.sync }}
      # A stuck task may move from node to node.
      - alert: SynodTargetStuck
        expr: >-
          max by (cluster, sync, side) (max_over_time(synod_apply_stuck_seconds[2m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: >-
            sync {{ $labels.sync }} is making no progress applying changes to
            {{ $labels.side }}
          runbook: synodctl sync show {{ $labels.sync }}
      - alert: SynodBacklog
        expr: max by (cluster, sync, side) (synod_backlog_state) > 0
        labels: { severity: warning }
        annotations:
          summary: >-
            the backlog of sync {{ $labels.sync }} for {{ $labels.side }} is
            large or was skipped
          runbook: synodctl sync show {{ $labels.sync }}
      - alert: SynodChangesMissing
        expr: max by (cluster, sync) (synod_loss_notices) > 0
        labels: { severity: warning }
        annotations:
          summary: a target of sync {{ $labels.sync }} may lack changes
          runbook: synodctl sync show {{ $labels.sync }}
      - alert: SynodBreakerOpen
        expr: max by (cluster, sync, side) (synod_breaker_open) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            the circuit breaker of sync {{ $labels.sync }} for
            {{ $labels.side }} is open; changes wait in the change log
          runbook: synodctl sync show {{ $labels.sync }}
      # The sync's `alerts` set the thresholds and delays of these two.
      - alert: SynodSyncWarning
        expr: max by (cluster, sync, alert) (synod_alert_severity) == 1
        labels: { severity: warning }
        annotations:
          summary: >-
            sync {{ $labels.sync }} has reached its {{ $labels.alert }}_warn
            threshold
          runbook: synodctl sync show {{ $labels.sync }}
      - alert: SynodSyncCritical
        expr: max by (cluster, sync, alert) (synod_alert_severity) == 2
        labels: { severity: critical }
        annotations:
          summary: >-
            sync {{ $labels.sync }} has reached its {{ $labels.alert }}_crit
            threshold
          runbook: synodctl sync show {{ $labels.sync }}
      - alert: SynodWebhookFailing
        expr: max by (cluster, sync, webhook) (synod_webhook_failing) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            the {{ $labels.webhook }} webhook of sync {{ $labels.sync }} is not
            accepting notifications
          runbook: synodctl sync show {{ $labels.sync }}
      - alert: SynodThrottled
        expr: sum by (cluster, sync, side) (rate(synod_apply_throttled_total[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.side }} is throttling writes and needs more shards"
          runbook: synodctl sync lag {{ $labels.sync }}
      - alert: SynodMessagesPileUp
        expr: >-
          max by (cluster, side) (synod_capture_waiting_messages) > 10000 and
          max by (cluster, side) (synod_capture_waiting_messages) >=
          max by (cluster, side) (synod_capture_waiting_messages offset 10m)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.side }} has a backlog of {{ $value }} unread messages
            that is not shrinking; the broker may delete them before they are
            read
          runbook: synodctl status
      - alert: SynodMessagesUnmatched
        expr: sum by (cluster, side) (increase(synod_capture_unmatched_total[1h])) > 0
        labels: { severity: info }
        annotations:
          summary: >-
            messages from {{ $labels.side }} are being skipped because no table
            in the definition matches their topic
          runbook: synodctl config export
      - alert: SynodFilesWaiting
        expr: >-
          max by (cluster, side) (synod_capture_waiting_files) > 0 unless
          sum by (cluster, side) (increase(synod_capture_files_total[5m])) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: >-
            files are waiting in {{ $labels.side }}, but none has been read
            completely for 30 minutes; check whether a program still has one
            open
          runbook: synodctl status
      # The circuit breaker starts closed when another node takes over.
      - alert: SynodApiFailing
        expr: max by (cluster, side) (max_over_time(synod_api_circuit_open[2m])) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            the circuit breaker for {{ $labels.side }} is open after repeated
            failures; only probe requests are sent
          runbook: synodctl connection test {{ $labels.side }}
      - alert: SynodApplyRetrying
        expr: sum by (cluster, sync, side) (increase(synod_apply_retries_total[10m])) > 10
        labels: { severity: warning }
        annotations:
          summary: "writes to {{ $labels.side }} are being retried frequently"
          runbook: synodctl sync show {{ $labels.sync }}
      - alert: SynodScriptOverBudget
        expr: increase(synod_script_errors_total{reason!="error"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: >-
            an expression exceeded its resource limit ({{ $labels.reason }}) on
            {{ $labels.instance }}
          runbook: synodctl dlq list; synodctl status
      - alert: SynodDeadLetters
        expr: sum by (cluster, sync) (max by (cluster, sync, reason) (synod_dlq_events)) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "dead letters in sync {{ $labels.sync }}: {{ $value }}"
          runbook: synodctl dlq list
      - alert: SynodReconcileDifferences
        expr: >-
          sum by (cluster, sync, table)
          (max by (cluster, sync, table, kind) (synod_reconcile_differences)) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            rows of table {{ $labels.table }} of {{ $labels.sync }} differ
            between the sides: {{ $value }}
          runbook: synodctl verify report {{ $labels.sync }}
      # A table has no interval while it is paused, loading or not scheduled.
      - alert: SynodReconcileOverdue
        expr: >-
          count by (cluster, sync) (time()
          - max by (cluster, sync, table) (synod_reconcile_last_success_timestamp_seconds)
          > 2 * max by (cluster, sync, table) (synod_reconcile_interval_seconds))
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: >-
            tables of {{ $labels.sync }} not verified for twice their interval:
            {{ $value }}
          runbook: synodctl verify status {{ $labels.sync }}
      - alert: SynodConflictsOpen
        expr: max by (cluster, sync) (synod_conflicts_open) > 0
        for: 1h
        labels: { severity: info }
        annotations:
          summary: >-
            open conflicts in sync {{ $labels.sync }} that need a manual
            decision: {{ $value }}
          runbook: synodctl conflict list --open
