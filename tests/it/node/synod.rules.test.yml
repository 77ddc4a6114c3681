# promtool test rules: when alerts fire, and when they do not.
rule_files:
  - RULES
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: synod_store_full{instance="n1",store="log"}
        values: 1x9
      - series: synod_store_full{instance="n2",store="log"}
        values: 1x9
      - series: synod_store_disk_full{instance="n2"}
        values: 1x9
      - series: synod_store_volume_bytes{instance="n2",store="state"}
        values: 100x9
      - series: synod_store_volume_free_bytes{instance="n2",store="state"}
        values: 50 9x8
    alert_rule_test:
      - eval_time: 2m
        alertname: SynodStoreFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1, store: log }
            exp_annotations:
              summary: >-
                the log store of n1 has reached its limit and is refusing
                changes
              runbook: synodctl limit list
      - eval_time: 7m
        alertname: SynodDiskFilling
        exp_alerts:
          - exp_labels: { severity: warning, instance: n2, store: state }
            exp_annotations:
              summary: "the state disk of n2 has less than 10% free space"
              runbook: synodctl limit list
  - interval: 1m
    input_series:
      - series: synod_store_disk_low{instance="n1"}
        values: 0 1x5
      - series: synod_store_disk_full{instance="n1"}
        values: 0 0 0 0 1 1
    alert_rule_test:
      - eval_time: 3m
        alertname: SynodDiskFull
        exp_alerts: []
      - eval_time: 4m
        alertname: SynodDiskNearlyFull
        exp_alerts: []
      - eval_time: 4m
        alertname: SynodDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations:
              summary: "the disk of n1 is full and the node is refusing changes"
              runbook: synodctl status
  - interval: 1m
    input_series:
      - series: synod_tls_cert_expiry_timestamp_seconds{role="node"}
        values: 2500000x3
      - series: synod_tls_cert_expiry_timestamp_seconds{role="ca"}
        values: 9900000x3
      - series: synod_tls_cert_expiry_timestamp_seconds{role="none"}
        values: 0x3
    alert_rule_test:
      - eval_time: 2m
        alertname: SynodCertExpiry
        exp_alerts:
          - exp_labels: { severity: warning, role: node }
            exp_annotations:
              summary: >-
                the node certificate of  expires in less than 30 days; new TLS
                connections will then fail
              runbook: synodctl check cert
  # The gaps of shop are older than Prometheus, and a scrape fails. n2 takes erp
  # over, and has found a gap before its first scrape.
  - interval: 1m
    input_series:
      - series: up{job="synod",instance="n1"}
        values: 1 0 1x70
      - series: up{job="synod",instance="n2"}
        values: 1x72
      - series: synod_capture_gaps_total{job="synod",instance="n1",side="crm"}
        values: 0 stale 0 1x69
      - series: synod_capture_gaps_total{job="synod",instance="n1",side="shop"}
        values: 4 stale 4x70
      - series: synod_capture_gaps_total{job="synod",instance="n2",side="erp"}
        values: _x4 1x68
      - series: synod_capture_gaps_total{job="synod",instance="n2",side="bus"}
        values: _x4 0x68
    alert_rule_test:
      - eval_time: 2m
        alertname: SynodGap
        exp_alerts: []
      - eval_time: 5m
        alertname: SynodGap
        exp_alerts:
          - exp_labels: { severity: warning, job: synod, instance: n1, side: crm }
            exp_annotations:
              summary: >-
                the replication position in crm was lost, which requires a
                resynchronization
              runbook: synodctl gap list
          - exp_labels: { severity: warning, job: synod, instance: n2, side: erp }
            exp_annotations:
              summary: >-
                the replication position in erp was lost, which requires a
                resynchronization
              runbook: synodctl gap list
      - eval_time: 70m
        alertname: SynodGap
        exp_alerts: []
      - eval_time: 70m
        alertname: SynodUnwatched
        exp_alerts: []
  - interval: 1m
    input_series:
      - series: up{job="synod-n1",instance="n1"}
        values: 1x6
    alert_rule_test:
      - eval_time: 6m
        alertname: SynodUnwatched
        exp_alerts:
          - exp_labels: { severity: warning, job: synod }
            exp_annotations:
              summary: >-
                no scrape target has the job "synod", so a node failure could go
                unnoticed
              runbook: >-
                set that job label as described in docs/operations/monitoring.md
  - interval: 1m
    input_series:
      - series: synod_capture_heal_blocked{side="crm"}
        values: 0 0 1x10
      - series: synod_capture_heal_blocked{side="shop"}
        values: 0x12
    alert_rule_test:
      - eval_time: 4m
        alertname: SynodHealBlocked
        exp_alerts: []
      - eval_time: 8m
        alertname: SynodHealBlocked
        exp_alerts:
          - exp_labels: { severity: critical, side: crm }
            exp_annotations:
              summary: "resynchronization of crm is blocked"
              runbook: synodctl status
  - interval: 1m
    input_series:
      - series: synod_capture_healing_tables{side="crm"}
        values: 0 3x90
      - series: synod_capture_healing_tables{side="shop"}
        values: 3x20 0x90
    alert_rule_test:
      - eval_time: 30m
        alertname: SynodHealing
        exp_alerts: []
      - eval_time: 75m
        alertname: SynodHealing
        exp_alerts:
          - exp_labels: { severity: warning, side: crm }
            exp_annotations:
              summary: >-
                crm has been resynchronizing for over an hour; 3 tables remain
              runbook: synodctl status
  - interval: 1m
    input_series:
      - series: synod_store_oldest_reader_txn_age_seconds{store="log"}
        values: 0 30 0 30 0 30
      - series: synod_store_oldest_reader_txn_age_seconds{store="state"}
        values: 0 60 120 180 240 300
    alert_rule_test:
      - eval_time: 5m
        alertname: SynodStaleReader
        exp_alerts:
          - exp_labels: { severity: warning, store: state }
            exp_annotations:
              summary: >-
                a long-running read transaction on the state store of  prevents
                space from being reused
              runbook: >-
                stop any process that copies or reads the data directory;
                synodctl status
  - interval: 1m
    input_series:
      - series: synod_queue_depth{queue="tasks"}
        values: 80x5
      - series: synod_queue_depth{queue="peer"}
        values: 50x5
      - series: synod_queue_limit{queue="tasks"}
        values: 100x5
      - series: synod_queue_limit{queue="peer"}
        values: 100x5
    alert_rule_test:
      - eval_time: 4m
        alertname: SynodQueueNearlyFull
        exp_alerts:
          - exp_labels: { severity: warning, queue: tasks }
            exp_annotations:
              summary: ': the queue "tasks" is 80% full'
              runbook: synodctl doctor
  # The tasks move from n1 to n2 in the sixth minute: no alert begins anew.
  - interval: 1m
    input_series:
      - series: synod_task_blocked{instance="n1",task="crm/capture"}
        values: 1x4 stale
      - series: synod_task_blocked{instance="n2",task="crm/capture"}
        values: _x5 1x40
      - series: synod_capture_waiting_messages{instance="n1",side="grows"}
        values: 20000x4 stale
      - series: synod_capture_waiting_messages{instance="n2",side="grows"}
        values: _x5 30000x40
      - series: synod_capture_waiting_messages{instance="n2",side="shrinks"}
        values: 90000-1000x45
      - series: synod_capture_waiting_files{instance="n1",side="stands"}
        values: 1x4 stale
      - series: synod_capture_waiting_files{instance="n2",side="stands"}
        values: _x5 1x40
      - series: synod_capture_waiting_files{instance="n2",side="flows"}
        values: 1x45
      - series: synod_capture_files_total{side="flows",result="read"}
        values: 0+1x45
    alert_rule_test:
      - eval_time: 5m
        alertname: SynodTaskBlocked
        exp_alerts:
          - exp_labels: { severity: critical, task: crm/capture }
            exp_annotations:
              summary: "crm/capture is blocked and needs manual intervention"
              runbook: synodctl status
      - eval_time: 15m
        alertname: SynodMessagesPileUp
        exp_alerts:
          - exp_labels: { severity: warning, side: grows }
            exp_annotations:
              summary: >-
                grows has a backlog of 30000 unread messages that is not
                shrinking; the broker may delete them before they are read
              runbook: synodctl status
      - eval_time: 31m
        alertname: SynodFilesWaiting
        exp_alerts:
          - exp_labels: { severity: warning, side: stands }
            exp_annotations:
              summary: >-
                files are waiting in stands, but none has been read completely
                for 30 minutes; check whether a program still has one open
              runbook: synodctl status
  # Nobody reaches bus: two nodes try in turn.
  - interval: 20s
    input_series:
      - series: synod_capture_connected{instance="n1",side="bus"}
        values: 0 0 0 stale _ _ 0 0 0 stale
      - series: synod_capture_connected{instance="n2",side="bus"}
        values: _ _ _ _ 0 0 stale _ _ 0 0 0
      - series: synod_apply_stuck_seconds{instance="n1",sync="stock",side="bus"}
        values: 0 20 40 stale _ _ 0 20 40 stale _ _ 0 20 40 stale _ _ 0
      - series: synod_apply_stuck_seconds{instance="n2",sync="stock",side="bus"}
        values: _ _ _ 0 20 40 stale _ _ 0 20 40 stale _ _ 0 20 40 stale
      - series: synod_apply_stuck_seconds{instance="n1",sync="stock",side="crm"}
        values: 0 20 40 0x20
      - series: synod_task_stalled_seconds{instance="n1",task="bus/capture"}
        values: 0+20x22
      - series: synod_task_stalled_seconds{instance="n1",task="crm/capture"}
        values: 0 20 40 0x20
    alert_rule_test:
      - eval_time: 6m
        alertname: SynodCaptureStalled
        exp_alerts:
          - exp_labels: { severity: critical, task: bus/capture }
            exp_annotations:
              summary: "bus/capture is making no progress"
              runbook: synodctl status
      - eval_time: 1m
        alertname: SynodCaptureDisconnected
        exp_alerts:
          - exp_labels: { severity: critical, side: bus }
            exp_annotations:
              summary: "capture is disconnected from bus"
              runbook: synodctl connection test bus
      - eval_time: 6m
        alertname: SynodTargetStuck
        exp_alerts:
          - exp_labels: { severity: critical, sync: stock, side: bus }
            exp_annotations:
              summary: "sync stock is making no progress applying changes to bus"
              runbook: synodctl sync show stock
  # What ends by itself is no alert; of each kind one goes on, across a move.
  - interval: 1m
    input_series:
      - series: synod_apply_throttled_total{instance="n1",sync="feed",side="narrow"}
        values: 0+5x8 40x12
      - series: synod_apply_throttled_total{instance="n2",sync="feed",side="narrow"}
        values: _x9 0+5x11
      - series: synod_apply_throttled_total{instance="n1",sync="feed",side="wide"}
        values: 0 0 0 50x17
      - series: synod_capture_unmatched_total{instance="n1",side="stray"}
        values: 0 0 0 2x70
      - series: synod_capture_unmatched_total{instance="n1",side="tidy"}
        values: 0x73
      - series: synod_api_circuit_open{instance="n1",side="down"}
        values: 1 1 1 stale
      - series: synod_api_circuit_open{instance="n2",side="down"}
        values: _x3 0 1x9
      - series: synod_api_circuit_open{instance="n1",side="back"}
        values: 0 1 1 0x9
      - series: synod_apply_retries_total{instance="n1",sync="feed",side="down"}
        values: 0+10x3 30x3
      - series: synod_apply_retries_total{instance="n2",sync="feed",side="down"}
        values: _x3 0+10x3
    alert_rule_test:
      - eval_time: 6m
        alertname: SynodApplyRetrying
        exp_alerts:
          - exp_labels: { severity: warning, sync: feed, side: down }
            exp_annotations:
              summary: "writes to down are being retried frequently"
              runbook: synodctl sync show feed
      - eval_time: 20m
        alertname: SynodThrottled
        exp_alerts:
          - exp_labels: { severity: warning, sync: feed, side: narrow }
            exp_annotations:
              summary: "narrow is throttling writes and needs more shards"
              runbook: synodctl sync lag feed
      - eval_time: 4m
        alertname: SynodMessagesUnmatched
        exp_alerts:
          - exp_labels: { severity: info, side: stray }
            exp_annotations:
              summary: >-
                messages from stray are being skipped because no table in the
                definition matches their topic
              runbook: synodctl config export
      - eval_time: 70m
        alertname: SynodMessagesUnmatched
        exp_alerts: []
      - eval_time: 6m
        alertname: SynodApiFailing
        exp_alerts:
          - exp_labels: { severity: warning, side: down }
            exp_annotations:
              summary: >-
                the circuit breaker for down is open after repeated failures;
                only probe requests are sent
              runbook: synodctl connection test down
  - interval: 1m
    input_series:
      - series: synod_backlog_state{instance="n1",sync="s",side="copy"}
        values: 1x3
      - series: synod_loss_notices{instance="n1",sync="s"}
        values: 2x3
    alert_rule_test:
      - eval_time: 1m
        alertname: SynodBacklog
        exp_alerts:
          - exp_labels: { severity: warning, sync: s, side: copy }
            exp_annotations:
              summary: the backlog of sync s for copy is large or was skipped
              runbook: synodctl sync show s
      - eval_time: 1m
        alertname: SynodChangesMissing
        exp_alerts:
          - exp_labels: { severity: warning, sync: s }
            exp_annotations:
              summary: a target of sync s may lack changes
              runbook: synodctl sync show s
  # All nodes report breakers, alerts and webhooks, but each fires once.
  - interval: 1m
    input_series:
      - series: synod_breaker_open{instance="n1",sync="s",side="copy"}
        values: 1x10
      - series: synod_breaker_open{instance="n2",sync="s",side="copy"}
        values: 1x10
      - series: synod_alert_severity{instance="n1",sync="s",alert="lag"}
        values: 1 1 2 2 0x6
      - series: synod_webhook_failing{instance="n1",sync="s",webhook="alerts"}
        values: 1x10
    alert_rule_test:
      - eval_time: 2m
        alertname: SynodBreakerOpen
        exp_alerts:
          - exp_labels: { severity: warning, sync: s, side: copy }
            exp_annotations:
              summary: >-
                the circuit breaker of sync s for copy is open; changes wait in
                the change log
              runbook: synodctl sync show s
      - eval_time: 1m
        alertname: SynodSyncWarning
        exp_alerts:
          - exp_labels: { severity: warning, sync: s, alert: lag }
            exp_annotations:
              summary: sync s has reached its lag_warn threshold
              runbook: synodctl sync show s
      - eval_time: 3m
        alertname: SynodSyncWarning
        exp_alerts: []
      - eval_time: 3m
        alertname: SynodSyncCritical
        exp_alerts:
          - exp_labels: { severity: critical, sync: s, alert: lag }
            exp_annotations:
              summary: sync s has reached its lag_crit threshold
              runbook: synodctl sync show s
      - eval_time: 6m
        alertname: SynodWebhookFailing
        exp_alerts:
          - exp_labels: { severity: warning, sync: s, webhook: alerts }
            exp_annotations:
              summary: >-
                the alerts webhook of sync s is not accepting notifications
              runbook: synodctl sync show s
  # Little is written. Two writes of n1 are slow, and all of n2.
  - interval: 1m
    input_series:
      - series: synod_raft_fsync_duration_seconds_bucket{instance="n1",le="0.1"}
        values: 0+2x20
      - series: synod_raft_fsync_duration_seconds_bucket{instance="n1",le="1"}
        values: 0+2x9 21+2x3 30+2x6
      - series: synod_raft_fsync_duration_seconds_bucket{instance="n1",le="+Inf"}
        values: 0+2x9 21+2x3 30+2x6
      - series: synod_raft_fsync_duration_seconds_bucket{instance="n2",le="0.1"}
        values: 0x20
      - series: synod_raft_fsync_duration_seconds_bucket{instance="n2",le="1"}
        values: 0+2x20
      - series: synod_raft_fsync_duration_seconds_bucket{instance="n2",le="+Inf"}
        values: 0+2x20
    alert_rule_test:
      - eval_time: 17m
        alertname: SynodFsyncSlow
        exp_alerts:
          - exp_labels: { severity: warning, instance: n2 }
            exp_annotations:
              summary: "fsync is slow on n2"
              runbook: synodctl doctor
  # Two nodes report the same differences, which are repaired after 20 minutes.
  - interval: 1m
    input_series:
      - series: synod_reconcile_differences{instance="n1",sync="stock",table="items",kind="missing"}
        values: 2x20 0x20
      - series: synod_reconcile_differences{instance="n2",sync="stock",table="items",kind="missing"}
        values: 2x20 0x20
      - series: synod_reconcile_differences{instance="n1",sync="stock",table="items",kind="changed"}
        values: 1x20 0x20
      - series: synod_reconcile_differences{instance="n1",sync="stock",table="parts",kind="changed"}
        values: 0x40
    alert_rule_test:
      - eval_time: 4m
        alertname: SynodReconcileDifferences
        exp_alerts: []
      - eval_time: 6m
        alertname: SynodReconcileDifferences
        exp_alerts:
          - exp_labels: { severity: warning, sync: stock, table: items }
            exp_annotations:
              summary: "rows of table items of stock differ between the sides: 3"
              runbook: synodctl verify report stock
      - eval_time: 25m
        alertname: SynodReconcileDifferences
        exp_alerts: []
  # `items` is verified on time, `stale` only once, `new` never; `off` has no schedule.
  - interval: 1m
    input_series:
      - series: synod_reconcile_last_success_timestamp_seconds{sync="stock",table="items"}
        values: 0+60x240
      - series: synod_reconcile_last_success_timestamp_seconds{sync="stock",table="stale"}
        values: 1800x240
      - series: synod_reconcile_last_success_timestamp_seconds{sync="stock",table="new"}
        values: 0x240
      - series: synod_reconcile_last_success_timestamp_seconds{sync="lake",table="off"}
        values: 0x240
      - series: synod_reconcile_interval_seconds{sync="stock",table="items"}
        values: 3600x240
      - series: synod_reconcile_interval_seconds{sync="stock",table="stale"}
        values: 3600x240
      - series: synod_reconcile_interval_seconds{sync="stock",table="new"}
        values: 3600x240
    alert_rule_test:
      - eval_time: 170m
        alertname: SynodReconcileOverdue
        exp_alerts: []
      - eval_time: 220m
        alertname: SynodReconcileOverdue
        exp_alerts:
          - exp_labels: { severity: warning, sync: stock }
            exp_annotations:
              summary: "tables of stock not verified for twice their interval: 2"
              runbook: synodctl verify status stock
  # In prod, n1 is cut off. staging has lost its quorum.
  - interval: 15s
    input_series:
      - series: synod_raft_has_leader{job="synod",cluster="prod",instance="n1"}
        values: 0x20
      - series: synod_raft_has_leader{job="synod",cluster="prod",instance="n2"}
        values: 1x20
      - series: synod_raft_has_leader{job="synod",cluster="staging",instance="s1"}
        values: 0x20
    alert_rule_test:
      - eval_time: 2m
        alertname: SynodNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: synod, cluster: staging }
            exp_annotations:
              summary: the cluster has no leader; replication is stopped
              runbook: synodctl doctor
      - eval_time: 2m
        alertname: SynodNodeIsolated
        exp_alerts:
          - exp_labels: { severity: warning, job: synod, cluster: prod, instance: n1 }
            exp_annotations:
              summary: n1 cannot reach the leader
              runbook: synodctl status
  # One node of prod keeps making backups. staging made its last one at the
  # start, and must not be hidden by prod.
  - interval: 5m
    input_series:
      - series: synod_backup_last_success_timestamp_seconds{job="synod",cluster="prod",instance="n1"}
        values: 0x360
      - series: synod_backup_last_success_timestamp_seconds{job="synod",cluster="prod",instance="n2"}
        values: 0+300x360
      - series: synod_backup_last_success_timestamp_seconds{job="synod",cluster="staging",instance="s1"}
        values: 60x360
    alert_rule_test:
      - eval_time: 26h
        alertname: SynodBackupOverdue
        exp_alerts: []
      - eval_time: 28h
        alertname: SynodBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: synod, cluster: staging }
            exp_annotations:
              summary: the cluster has no backup from the last 26 hours
              runbook: systemctl status synod-backup.timer synod-backup.service
  # A paused sync holds the purge in prod. The purge in staging takes 20 minutes.
  - interval: 5m
    input_series:
      - series: synod_erasures_overdue{job="synod",cluster="prod",instance="n1"}
        values: 2x90
      - series: synod_erasures_overdue{job="synod",cluster="prod",instance="n2"}
        values: 2x90
      - series: synod_erasures_overdue{job="synod",cluster="staging",instance="s1"}
        values: 0x10 1x4 0x74
      - series: synod_retention_holders{job="synod",cluster="prod",instance="n1",kind="task"}
        values: 1x90
      - series: synod_retention_holders{job="synod",cluster="prod",instance="n2",kind="task"}
        values: 1x90
      - series: synod_retention_holders{job="synod",cluster="staging",instance="s1",kind="task"}
        values: 0x10 1x4 0x74
      - series: synod_secret_store_failing{job="synod",cluster="prod",instance="n1",store="vault"}
        values: 1x90
      - series: synod_secret_store_failing{job="synod",cluster="prod",instance="n2",store="vault"}
        values: 0x90
    alert_rule_test:
      - eval_time: 70m
        alertname: SynodErasureOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: synod, cluster: prod }
            exp_annotations:
              summary: "erasures whose data is still on a node after their deadline: 2"
              runbook: synodctl status
      - eval_time: 70m
        alertname: SynodRetentionHeld
        exp_alerts: []
      - eval_time: 7h
        alertname: SynodRetentionHeld
        exp_alerts:
          - exp_labels: { severity: warning, job: synod, cluster: prod, kind: task }
            exp_annotations:
              summary: "data is kept beyond its retention period (task: 1)"
              runbook: synodctl status
      - eval_time: 70m
        alertname: SynodSecretStoreFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: synod, cluster: prod, instance: n1, store: vault }
            exp_annotations:
              summary: n1 cannot read from a secret store
              runbook: synodctl doctor
