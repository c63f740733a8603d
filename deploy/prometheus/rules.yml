# Alerts of a cpnode cluster. All targets of one job are the nodes of one cluster.
# docs/metrics.md says what each metric is. The tests are in rules_test.yml.
groups:
  - name: cpnode-cluster
    rules:
      - alert: CpnodeNoLeader
        # A cluster whose nodes are all down has no series of its own.
        expr: (max by (job) (cpnode_raft_leader) or 0 * max by (job) (up{job=~".*cpnode.*"})) < 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: no node leads; no write and no linearizable read is answered"
          action: >-
            Look at /readyz of each node, which says what it waits for. Start the nodes that are down: a majority must run.
            When the majority is lost for good, follow "The majority is lost" in docs/operating.md.

      - alert: CpnodeNodeDown
        expr: up{job=~".*cpnode.*"} < 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: does not answer"
          action: >-
            Look whether the process runs. One that ended by itself says why in the last line of its log; "cpnode check" looks at its
            directory. The others go on meanwhile, as long as they are a majority.

      - alert: CpnodeMemberUnreachable
        expr: cpnode_peer_up < 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the leader does not reach {{ $labels.peer }}"
          action: >-
            Run "cpnode cluster status", which says why. When the node itself is up, look at the network between the raft ports.
            A node that will not come back is replaced: "cpnode cluster remove", then "cpnode cluster join".

      - alert: CpnodeCertificateEnds
        expr: cpnode_raft_certificate_end_timestamp_seconds > 0 and cpnode_raft_certificate_end_timestamp_seconds < time() + 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: its certificate for the raft port ends within two weeks"
          action: >-
            Put a new certificate of the same authority in place of raft.tls.cert.file and raft.tls.key.file. The node reads
            them again by itself.

      - alert: CpnodeCertificateForClientsEnds
        expr: cpnode_tls_certificate_end_timestamp_seconds > 0 and cpnode_tls_certificate_end_timestamp_seconds < time() + 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the certificate that it shows to clients ends within two weeks"
          action: >-
            Put a new certificate in place of tls.cert.file and tls.key.file. The node reads them again by itself.

      - alert: CpnodeNoFailureTolerated
        expr: max by (job) (cpnode_failures_tolerated) < 1 and on (job) max by (job) (cpnode_members{role="voter"}) > 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: one more failure stops the cluster"
          action: >-
            Bring back the voters that "cpnode cluster status" names a problem of before doing anything else to the cluster:
            no restart, no upgrade, no removal of a node that answers.

      - alert: CpnodeFollowerLag
        expr: cpnode_peer_lag_entries > 5000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.peer }} is {{ $value }} entries behind"
          action: >-
            Look at the disk and the processor of that node. With cpnode_peer_log_margin_entries near 0 it will need a snapshot;
            if it falls behind again and again, raise raft.trailing.logs.

      - alert: CpnodeFollowerNotKeepingUp
        expr: cpnode_peer_lag_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.peer }} has lacked committed entries for {{ $value | humanizeDuration }}"
          action: >-
            It answers, but does not count as a voter that may take the place of a failed one: stop no other node before it has caught
            up. Look at the bandwidth between it and the leader, and at its disk.

      - alert: CpnodeStateDivergence
        expr: cpnode_state_divergence > 0 or cpnode_state_replaced_timestamp_seconds > time() - 3600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: its state was damaged or differs from the others'"
          action: >-
            The node replaces its state from another node by itself when it is started; /readyz says how far it is. Keep
            state.db.damaged and the log for a report, run "cpnode check" on it, and look at the disk and the memory of the machine.
            When all nodes have stopped, follow "Divided cluster" in docs/operating.md.

      - alert: CpnodeSnapshotsFailing
        expr: increase(cpnode_snapshot_failures_total[1h]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: snapshots fail, and the raft log grows"
          action: The node's log says why; most often the disk is full or slow.

  - name: cpnode-clients
    rules:
      - alert: CpnodeCommitsSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, le) (rate(cpnode_request_duration_seconds_bucket{operation="commit-file"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: one commit in a hundred takes more than {{ $value | humanizeDuration }}"
          action: >-
            On the dashboard, compare the log writes of the nodes: one slow disk slows all down when it is the leader's
            ("cpnode cluster transfer" moves leadership). Many entries in flight say that there is more load than a disk can take.

      - alert: CpnodeRequestsFailing
        expr: sum by (job, outcome) (rate(cpnode_requests_total{outcome=~"INTERNAL|NODE_CORRUPT|OUTCOME_UNKNOWN|NO_LEADER|STORAGE_FULL|OVERLOADED"}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanize }} requests a second end with {{ $labels.outcome }}"
          action: Look the code up in docs/operations.md, and at the other alerts. INTERNAL and NODE_CORRUPT have a line in the log of the node.

      - alert: CpnodeConnectionsFull
        expr: increase(cpnode_client_connections_full_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: has no connections left for new clients on its {{ $labels.port }} port"
          action: >-
            Idle clients are disconnected to make room, and others wait. Raise the limit of open files (ulimit -n, LimitNOFILE) and
            restart the node, or look for clients that open more connections than they use.

  - name: cpnode-disk
    rules:
      - alert: CpnodeDiskLow
        expr: cpnode_disk_free_bytes >= 0 and cpnode_disk_free_bytes < 4 * cpnode_disk_min_free_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize1024 }}B are left for the data directory"
          action: >-
            Make room or enlarge the volume before disk.min.free.bytes is reached, where writes are refused. "cpnode compact" gives the free
            pages of a stopped node's files back: compare cpnode_store_free_bytes with cpnode_store_file_bytes.

      - alert: CpnodeStorageFull
        expr: cpnode_storage_full > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: has no space for clients' writes"
          action: Free space on its volume, or raise state.max.bytes; no restart is needed. With a majority in this state, commits are refused.

      - alert: CpnodeStateClockAhead
        expr: (cpnode_state_clock_ahead_seconds > 10) and on (job, instance) (cpnode_raft_leader > 0)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a clock was wrong: new records get a time that is {{ $value | humanizeDuration }} ahead"
          action: >-
            Make sure that the clocks of all nodes are right now; the state's is then set back within a minute. Below feature level 3
            it is not, and nothing is deleted by time until it is reached: run "cpnode cluster upgrade". See "Clocks" in docs/operating.md.

      - alert: CpnodeDeletionByTimeWaits
        expr: (cpnode_clock_deletion_wait_seconds > 0) and on (job, instance) (cpnode_raft_leader > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: nothing is deleted by time, for {{ $value | humanizeDuration }} more"
          action: >-
            "cpnode cluster status" says why. A clock that is set again and again needs its time service mended.
            See "Clocks" in docs/operating.md.

  - name: cpnode-workers
    rules:
      - alert: CpnodePurgeNotDraining
        expr: >-
          max by (job) (cpnode_logs{state="deleted"}) > 0
          and on (job) sum by (job) (increase(cpnode_topic_purger_batches_total[15m]) + increase(cpnode_topic_purger_logs_total[15m])) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} logs of deleted topics wait, and none is purged"
          action: >-
            Look at cpnode_topic_purger_errors_total and the log of the leader. "cpnode purge status" shows what waits,
            "cpnode purge run" purges now and says why it cannot.

      - alert: CpnodePurgeBehind
        expr: max by (job) (cpnode_topic_purger_oldest_waiting_age_seconds) > 6 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the oldest deleted log has waited for {{ $value | humanizeDuration }}"
          action: The purger works and cannot keep up. Raise topic.purger.max.batches.per.cycle, or lower topic.purger.interval.ms.

      - alert: CpnodeFileCleanerFailing
        expr: sum by (job) (increase(cpnode_file_cleaner_errors_total[15m])) >= 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: objects cannot be deleted from the object store"
          action: >-
            The log of the leader has the object store's answer; check its address and credentials (object.store.*). Nothing is lost:
            files stay until the store confirms, and cost storage meanwhile.

      - alert: CpnodeWorkerFailing
        expr: >-
          sum by (job) (increase(cpnode_topic_purger_errors_total[15m])) >= 3
          or sum by (job) (increase(cpnode_retention_enforcer_errors_total[15m])) >= 3
          or sum by (job) (increase(cpnode_consolidation_pruner_errors_total[15m])) >= 3
          or sum by (job) (increase(cpnode_expirer_errors_total[15m])) >= 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a background worker fails again and again"
          action: The log of the leader says which ("fails and goes on trying") and why; the dashboard shows the errors of each.

      - alert: CpnodeRetentionBehind
        expr: max by (job) (cpnode_retention_enforcer_schedule_lag_seconds) > 900
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a partition waits for retention since {{ $value | humanizeDuration }}"
          action: >-
            Look for errors of the retention enforcer. Without any there is more to remove than it may: raise
            retention.enforcement.max.batches.per.request.

  - name: cpnode-kafka
    rules:
      - alert: CpnodeKafkaPutsSlow
        expr: histogram_quantile(0.9, sum by (job, le) (rate(cpnode_kafka_object_put_duration_seconds_bucket[5m]))) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a tenth of the objects with new records take {{ $value | humanizeDuration }} or more to store"
          action: >-
            Producers wait as long. Look at the object store and at the network to it; the log of the nodes names what fails.

      - alert: CpnodeKafkaRecordsNotCommitted
        expr: sum by (job) (rate(cpnode_kafka_batches_not_committed_total[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: producers are told to send {{ $value | humanize }} batches a second again"
          action: >-
            Look for "kafka:" in the logs of the nodes: the object store or the control plane does not take records in time.

      - alert: CpnodeMergingBehind
        expr: max by (job) (cpnode_merger_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: small batches have waited {{ $value | humanizeDuration }} to be merged"
          action: >-
            The state grows meanwhile. Look for errors of the merger in the logs of the nodes. Without any, raise or remove
            merge.max.bytes.per.second, or add brokers.

      - alert: CpnodeMergingFindsDamage
        expr: sum by (job) (increase(cpnode_merger_batches_damaged_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: merging has found records that are damaged or missing in the object store"
          action: >-
            Consumers cannot read them. The logs of the nodes name the object: put it back from the bucket's versions or a copy.

      - alert: CpnodeInlineNotGathered
        expr: min by (job) (cpnode_inline_oldest_age_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: small writes have not reached the object store for {{ $value | humanizeDuration }}"
          action: >-
            They are safe on the nodes. Run cpnode worker run gatherer, which says what fails: most likely the object store.

      - alert: CpnodeInlineFillsUp
        expr: >-
          min by (job) ((cpnode_inline_max_bytes - cpnode_inline_bytes) / clamp_min(deriv(cpnode_inline_bytes[2m]), 100)
          and cpnode_inline_oldest_age_seconds > 120) < 1200
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: in {{ $value | humanizeDuration }} small writes will wait for the object store"
          action: >-
            Bring the object store back. To gain time, raise inline.max.bytes and restart one node after the other.

  - name: cpnode-access
    rules:
      - alert: CpnodeClientsRefused
        expr: sum by (job, port, reason) (rate(cpnode_access_refusals_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the {{ $labels.port }} port keeps refusing clients as {{ $labels.reason }}"
          action: >-
            The logs of the nodes name address and reason. An application has an old password or token, or lacks a
            right (cpnode acl list USER); or somebody guesses passwords.
