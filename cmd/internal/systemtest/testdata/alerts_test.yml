# Unit tests of the alert rules. Run them with: promtool test rules alerts_test.yml
rule_files: [../../../understudy/deploy/alerts.yml]
evaluation_interval: 1m
tests:
  - name: a lost majority fires, and a short election or a starting node does not
    interval: 1m
    input_series:
      - {series: 'understudy_partitions_unavailable{job="understudy", instance="a"}', values: 0 0 4 0 0 4x3 0x9}
      - {series: 'understudy_warning{job="understudy", instance="b", code="no_leader"}', values: 0x11 1x3 0}
      - {series: 'understudy_ready{job="understudy", instance="b"}', values: 1x16}
      - {series: 'understudy_warning{job="understudy", instance="c", code="no_leader"}', values: 1x16}
      - {series: 'understudy_ready{job="understudy", instance="c"}', values: 0x16}
    alert_rule_test:
      - {alertname: UnderstudyPartitionUnavailable, eval_time: 2m, exp_alerts: []}
      - {alertname: UnderstudyPartitionUnavailable, eval_time: 3m, exp_alerts: []}
      - alertname: UnderstudyPartitionUnavailable
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy}
            exp_annotations:
              summary: Partitions are unavailable.
              description: "Reads and writes fail in some partitions of understudy. Run `understudy status` to see the cause."
              remedy: "Start the missing nodes, or repair the network. This alert also fires if a single node is cut off, because its clients fail too. See docs/operate/troubleshooting.md#no-leader"
      - {alertname: UnderstudyPartitionUnavailable, eval_time: 10m, exp_alerts: []}
      - alertname: UnderstudyPartitionUnavailable
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy}
            exp_annotations:
              summary: Partitions are unavailable.
              description: "Reads and writes fail in some partitions of understudy. Run `understudy status` to see the cause."
              remedy: "Start the missing nodes, or repair the network. This alert also fires if a single node is cut off, because its clients fail too. See docs/operate/troubleshooting.md#no-leader"

  - name: a node that stays down fires in any job, and other programs do not
    interval: 1m
    input_series:
      - {series: 'up{job="understudy", instance="a"}', values: 1 0 0 1 0x9}
      - {series: 'up{job="pods", instance="b"}', values: 1 1 1 1 0x9}
      - {series: 'understudy_build_info{job="pods", instance="b", version="v1"}', values: 1 1 1 1 stale}
      - {series: 'up{job="pods", instance="c"}', values: 0x13}
    alert_rule_test:
      - {alertname: UnderstudyNodeDown, eval_time: 2m, exp_alerts: []}
      - {alertname: UnderstudyNodeDown, eval_time: 6m, exp_alerts: []}
      - alertname: UnderstudyNodeDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: A node is down.
              description: "Prometheus cannot scrape a. Start the node, and restart no other node until it is back."
              remedy: "Start the node. If it is permanently lost, replace it. After you remove a node, remove its scrape target too. See docs/operate/troubleshooting.md#a-node-exits"
          - exp_labels: {severity: warning, job: pods, instance: b}
            exp_annotations:
              summary: A node is down.
              description: "Prometheus cannot scrape b. Start the node, and restart no other node until it is back."
              remedy: "Start the node. If it is permanently lost, replace it. After you remove a node, remove its scrape target too. See docs/operate/troubleshooting.md#a-node-exits"

  - name: a member stays silent for its peers
    interval: 1m
    input_series:
      - {series: 'understudy_peer_up{job="understudy", instance="a", node="3"}', values: 1 0x8}
      - {series: 'understudy_peer_up{job="understudy", instance="b", node="3"}', values: 1 0x8}
      - {series: 'understudy_peer_up{job="understudy", instance="a", node="2"}', values: 1x9}
    alert_rule_test:
      - {alertname: UnderstudyNodeUnreachable, eval_time: 5m, exp_alerts: []}
      - alertname: UnderstudyNodeUnreachable
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, node: "3"}
            exp_annotations:
              summary: A node is down for some of the other nodes.
              description: "Node 3 of understudy is silent for 2 of its peers. Start it, or repair the network."
              remedy: "Start the node, or repair the network. Prometheus may lack a scrape target for this member. See docs/operate/troubleshooting.md#connections-fail"

  - name: one link flaps, one is silent, and one fails briefly
    interval: 1m
    input_series:
      - {series: 'understudy_peer_link_healthy{job="understudy", instance="a", node="2"}', values: 0 0 0 1 0 0 0 1 0}
      - {series: 'understudy_peer_up{job="understudy", instance="a", node="2"}', values: 1x8}
      - {series: 'understudy_peer_link_healthy{job="understudy", instance="a", node="3"}', values: 0x8}
      - {series: 'understudy_peer_up{job="understudy", instance="a", node="3"}', values: 0x8}
      - {series: 'understudy_peer_link_healthy{job="understudy", instance="a", node="4"}', values: 1 0 0 1x5}
      - {series: 'understudy_peer_up{job="understudy", instance="a", node="4"}', values: 1x8}
    alert_rule_test:
      - {alertname: UnderstudyLinkFaulty, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyLinkFaulty
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a, node: "2"}
            exp_annotations:
              summary: The link between two running nodes is faulty.
              description: "The link between a and node 2 is faulty. `understudy status` names the fault. Stop no node meanwhile."
              remedy: "Run `understudy status --links`, and repair the link. Until then, the cluster may not tolerate a failure. See docs/operate/troubleshooting.md#faulty-links-and-lagging-nodes"

  - name: one node keeps lagging, and another catches up
    interval: 1m
    input_series:
      - {series: 'understudy_node_lagging{job="understudy", instance="a", node="2"}', values: 1x8}
      - {series: 'understudy_node_lagging{job="understudy", instance="b", node="2"}', values: 0x8}
      - {series: 'understudy_node_lagging{job="understudy", instance="a", node="3"}', values: 1x3 0x4}
    alert_rule_test:
      - {alertname: UnderstudyNodeLagging, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyNodeLagging
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, node: "2"}
            exp_annotations:
              summary: A node is impaired, because it does not keep up with its leaders.
              description: "Node 2 of understudy is lagging. Check its links and its disk, and stop no other node meanwhile."
              remedy: "Check whether the node's link or disk is too slow for the write load. If another node stopped, writes would wait for this one. See docs/operate/troubleshooting.md#faulty-links-and-lagging-nodes"

  - name: a file is deleted, a renewal is rejected, and a CA expires
    interval: 1m
    input_series:
      - {series: 'understudy_warning{job="understudy", instance="a", code="file_missing"}', values: 0 1x7}
      - {series: 'understudy_warning{job="understudy", instance="b", code="credentials_rejected"}', values: 0 1x7}
      - {series: 'understudy_warning{job="understudy", instance="a", code="ca_expiring"}', values: 1x8}
      - {series: 'understudy_ca_expiry_timestamp_seconds{job="understudy", instance="a"}', values: 86760x8}
      - {series: 'understudy_warning{job="understudy", instance="b", code="ca_expiring"}', values: 0x8}
      - {series: 'understudy_ca_expiry_timestamp_seconds{job="understudy", instance="b"}', values: 86760x8}
    alert_rule_test:
      - {alertname: UnderstudyDataFileMissing, eval_time: 1m, exp_alerts: []}
      - alertname: UnderstudyDataFileMissing
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, instance: a, code: file_missing}
            exp_annotations:
              summary: A file was deleted from a data directory.
              description: "a could not restart with all its data. Take a backup now, and find out what deletes the files."
              remedy: "Take a backup now, and then replace the affected nodes one at a time. See docs/operate/troubleshooting.md#deleted-files"
      - {alertname: UnderstudyCredentialsRejected, eval_time: 1m, exp_alerts: []}
      - alertname: UnderstudyCredentialsRejected
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: b, code: credentials_rejected}
            exp_annotations:
              summary: A node cannot load its certificate, secret or password.
              description: "b keeps its previous credentials, and could not restart. `understudy status` names the file."
              remedy: "Correct the file before the node restarts. See docs/operate/security.md"
      - {alertname: UnderstudyCAExpiresSoon, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyCAExpiresSoon
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: The CA of a certificate expires soon.
              description: "The CA of a expires in 1d 0h 0m 0s. Add a new CA everywhere, and then renew the certificates."
              remedy: "Change the CA. See docs/operate/security.md#certificates"

  - name: a node does not become ready
    interval: 1m
    input_series:
      - {series: 'understudy_ready{job="understudy", instance="a"}', values: 0x20}
      - {series: 'understudy_ready{job="understudy", instance="b"}', values: 0x10 1x10}
    alert_rule_test:
      - {alertname: UnderstudyNodeNotReady, eval_time: 14m, exp_alerts: []}
      - alertname: UnderstudyNodeNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: A node is not ready, because it is starting or impaired.
              description: "The cluster cannot rely on a. Its path /readyz?verbose gives the reason."
              remedy: "Read the reason at /readyz?verbose. Do not restart a node that is catching up. See docs/operate/monitoring.md#health-checks"

  - name: all metrics disappear
    interval: 1m
    input_series:
      - {series: 'understudy_build_info{job="understudy", instance="a", version="v1"}', values: 1x6 stale}
    alert_rule_test:
      - {alertname: UnderstudyMetricsMissing, eval_time: 6m, exp_alerts: []}
      - alertname: UnderstudyMetricsMissing
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No node reports metrics.
              description: "Either all nodes are down or Prometheus no longer scrapes them."
              remedy: "If the nodes are running, check the scrape configuration, and that --http listens on an address that Prometheus can reach. See docs/operate/monitoring.md#prometheus"

  - name: a warning of status lasts
    interval: 1m
    input_series:
      - {series: 'understudy_status_warnings{job="understudy", instance="a"}', values: 0 2x12 0}
      - {series: 'understudy_status_warnings{job="understudy", instance="b"}', values: 0 1x12 0}
    alert_rule_test:
      - {alertname: UnderstudyStatusWarning, eval_time: 10m, exp_alerts: []}
      - alertname: UnderstudyStatusWarning
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy}
            exp_annotations:
              summary: The cluster needs attention.
              description: "`understudy status` reports warnings for understudy (2 now). The status page shows them too."
              remedy: "Run `understudy status`, which names each problem and the next step. See docs/operate/troubleshooting.md"
      - {alertname: UnderstudyStatusWarning, eval_time: 14m, exp_alerts: []}

  - name: replicas differ
    interval: 1m
    input_series:
      - {series: 'understudy_warning{job="understudy", instance="a", code="data_differs"}', values: 0 0 0 1x3}
      - {series: 'understudy_warning{job="understudy", instance="b", code="data_differs"}', values: 0 0 0 1x3}
    alert_rule_test:
      - {alertname: UnderstudyReplicasDiffer, eval_time: 2m, exp_alerts: []}
      - alertname: UnderstudyReplicasDiffer
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy}
            exp_annotations:
              summary: Replicas hold different data.
              description: "Replicas in understudy differ, or most have lost acknowledged writes. Run `understudy status`."
              remedy: "Copy the data directories, find out which replicas are right, and rebuild the others. See docs/operate/recovery.md#if-replicas-differ"

  - name: a disk is stuck, or a replica stops
    interval: 1m
    input_series:
      - {series: 'understudy_warning{job="understudy", instance="a", code="disk_stuck"}', values: 0 0 0 1x3}
      - {series: 'understudy_warning{job="understudy", instance="b", code="stopped"}', values: 0 0 0 1x3}
      - {series: 'understudy_warning{job="understudy", instance="a", code="node_down"}', values: 1x6}
    alert_rule_test:
      - {alertname: UnderstudyStorageFault, eval_time: 2m, exp_alerts: []}
      - alertname: UnderstudyStorageFault
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, code: disk_stuck, instance: a}
            exp_annotations:
              summary: A node is impaired, because its disk does not respond or a replica has stopped.
              description: "a reports disk_stuck. Read its log and check its disk."
              remedy: "For disk_stuck, repair the disk or stop the node. For stopped, keep the log and see docs/operate/troubleshooting.md#messages-that-indicate-a-bug"
          - exp_labels: {severity: critical, job: understudy, code: stopped, instance: b}
            exp_annotations:
              summary: A node is impaired, because its disk does not respond or a replica has stopped.
              description: "b reports stopped. Read its log and check its disk."
              remedy: "For disk_stuck, repair the disk or stop the node. For stopped, keep the log and see docs/operate/troubleshooting.md#messages-that-indicate-a-bug"

  - name: a node is full
    interval: 1m
    input_series:
      - {series: 'understudy_warning{job="understudy", instance="a", code="disk_full"}', values: 0 0 0 1x3}
      - {series: 'understudy_warning{job="understudy", instance="b", code="memory_full"}', values: 0 0 0 1x3}
      - {series: 'understudy_warning{job="understudy", instance="a", code="disk_low"}', values: 1x6}
    alert_rule_test:
      - {alertname: UnderstudyWritesRejected, eval_time: 2m, exp_alerts: []}
      - alertname: UnderstudyWritesRejected
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, code: disk_full, instance: a}
            exp_annotations:
              summary: A node is impaired, because its memory or disk is full.
              description: "a reports disk_full, so its partitions cannot grow, or continue without it. Delete keys, or add capacity."
              remedy: "Delete keys, add nodes, or raise the node's memory limit or disk size. See docs/operate/troubleshooting.md#writes-are-rejected"
          - exp_labels: {severity: critical, job: understudy, code: memory_full, instance: b}
            exp_annotations:
              summary: A node is impaired, because its memory or disk is full.
              description: "b reports memory_full, so its partitions cannot grow, or continue without it. Delete keys, or add capacity."
              remedy: "Delete keys, add nodes, or raise the node's memory limit or disk size. See docs/operate/troubleshooting.md#writes-are-rejected"

  - name: a volume fills up, or lacks room for compaction
    interval: 1m
    input_series:
      - {series: 'understudy_disk_free_bytes{job="understudy", instance="a"}', values: 21x6 10x6}
      - {series: 'understudy_disk_size_bytes{job="understudy", instance="a"}', values: 100x13}
      - {series: 'understudy_disk_free_bytes{job="understudy", instance="b"}', values: 55x13}
      - {series: 'understudy_disk_size_bytes{job="understudy", instance="b"}', values: 100x13}
      - {series: 'understudy_warning{job="understudy", instance="b", code="disk_low"}', values: 0x6 1x6}
    alert_rule_test:
      - {alertname: UnderstudyDiskNearlyFull, eval_time: 6m, exp_alerts: []}
      - alertname: UnderstudyDiskNearlyFull
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: A data volume is nearly full.
              description: "The volume of a has 10% free. Enlarge it, add nodes, or delete keys."
              remedy: "Free space before the disk is full and writes are rejected. See docs/operate/running.md#full-disk"
          - exp_labels: {severity: warning, job: understudy, instance: b}
            exp_annotations:
              summary: A data volume is nearly full.
              description: "The volume of b has 55% free. Enlarge it, add nodes, or delete keys."
              remedy: "Free space before the disk is full and writes are rejected. See docs/operate/running.md#full-disk"

  - name: data nears its limit, and neither a node without a limit nor a cache fires
    interval: 1m
    input_series:
      - {series: 'understudy_data_bytes{job="understudy", instance="a"}', values: 84x6 90x6}
      - {series: 'understudy_max_memory_bytes{job="understudy", instance="a"}', values: 100x13}
      - {series: 'understudy_data_bytes{job="understudy", instance="b"}', values: 90x13}
      - {series: 'understudy_max_memory_bytes{job="understudy", instance="b"}', values: 0x13}
      - {series: 'understudy_data_bytes{job="understudy", instance="c"}', values: 95x13}
      - {series: 'understudy_evictable_bytes{job="understudy", instance="c"}', values: 60x13}
      - {series: 'understudy_max_memory_bytes{job="understudy", instance="c"}', values: 100x13}
    alert_rule_test:
      - {alertname: UnderstudyMemoryNearlyFull, eval_time: 6m, exp_alerts: []}
      - alertname: UnderstudyMemoryNearlyFull
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: A node is close to its memory limit.
              description: "The data on a takes 90% of --max-memory. Raise the limit, add nodes, or delete keys."
              remedy: "Free memory before the limit is reached and writes are rejected. See docs/operate/troubleshooting.md#writes-are-rejected"

  - name: data outgrows its share, and garbage may exceed its share
    interval: 1m
    input_series:
      - {series: 'understudy_memory_used_bytes{job="understudy", instance="a", share="data"}', values: 105x6 120x6}
      - {series: 'understudy_memory_share_bytes{job="understudy", instance="a", share="data"}', values: 100x13}
      - {series: 'understudy_memory_used_bytes{job="understudy", instance="a", share="garbage"}', values: 90x13}
      - {series: 'understudy_memory_share_bytes{job="understudy", instance="a", share="garbage"}', values: 20x13}
    alert_rule_test:
      - {alertname: UnderstudyDataExceedsBudget, eval_time: 6m, exp_alerts: []}
      - alertname: UnderstudyDataExceedsBudget
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a, share: data}
            exp_annotations:
              summary: A node holds more data than its memory budget allows.
              description: "The data on a takes 120% of its share of the budget. Add memory or nodes, or delete keys."
              remedy: "Heavy load can exhaust the node's memory. Add memory or nodes, or delete keys. Then set --max-memory auto. See docs/operate/running.md#memory-budget"

  - name: a process nears the memory of its machine with too high a budget, and another stays within its budget
    interval: 1m
    input_series:
      - {series: 'process_resident_memory_bytes{job="understudy", instance="a"}', values: 79x6 90x6}
      - {series: 'understudy_memory_capacity_bytes{job="understudy", instance="a"}', values: 100x13}
      - {series: 'understudy_memory_budget_bytes{job="understudy", instance="a"}', values: 200x13}
      - {series: 'process_resident_memory_bytes{job="understudy", instance="b"}', values: 95x13}
      - {series: 'understudy_memory_capacity_bytes{job="understudy", instance="b"}', values: 100x13}
      - {series: 'understudy_memory_budget_bytes{job="understudy", instance="b"}', values: 100x13}
    alert_rule_test:
      - {alertname: UnderstudyProcessMemoryHigh, eval_time: 6m, exp_alerts: []}
      - alertname: UnderstudyProcessMemoryHigh
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: A node is close to running out of memory.
              description: "a uses 90% of the memory of its machine or container. Add memory or nodes."
              remedy: "The system may kill the process. Follow the memory notes of `understudy status`, and check that --memory-budget is not too high. See docs/operate/troubleshooting.md#memory-notes"

  - name: one disk syncs slowly, one is fast and one is idle
    interval: 1m
    input_series:
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="a", le="0.1024"}', values: 0x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="a", le="0.4096"}', values: 0+100x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="a", le="+Inf"}', values: 0+100x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="b", le="0.1024"}', values: 0+995x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="b", le="0.4096"}', values: 0+1000x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="b", le="+Inf"}', values: 0+1000x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="c", le="0.1024"}', values: 0x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="c", le="0.4096"}', values: 7x15}
      - {series: 'understudy_disk_sync_duration_seconds_bucket{job="understudy", instance="c", le="+Inf"}', values: 7x15}
    alert_rule_test:
      - {alertname: UnderstudySlowSyncs, eval_time: 9m, exp_alerts: []}
      - alertname: UnderstudySlowSyncs
        eval_time: 14m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: A disk syncs slowly.
              description: "The 99th percentile of journal syncs on a is 406.5ms. Check the disk and its other users."
              remedy: "Writes wait for these syncs. Look for other processes on the same disk, an exhausted I/O quota or a failing disk. Use a local SSD if you can."

  - name: lasting overload fires, and one burst does not
    interval: 1m
    input_series:
      - {series: 'understudy_redis_errors_total{job="understudy", instance="a", code="OVERLOADED"}', values: 0+120x10}
      - {series: 'understudy_redis_errors_total{job="understudy", instance="b", code="OVERLOADED"}', values: 0x5 900x4}
      - {series: 'understudy_redis_errors_total{job="understudy", instance="b", code="LOADING"}', values: 0+120x10}
    alert_rule_test:
      - {alertname: UnderstudyOverloaded, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyOverloaded
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, code: OVERLOADED, instance: a}
            exp_annotations:
              summary: A node refuses commands because of load.
              description: "a answers OVERLOADED 2 times a second. Reduce the load, or add nodes."
              remedy: "The error text names the exhausted resource. Reduce the number or size of concurrent commands, or add nodes. Check for slow syncs too. See docs/operate/slow-commands.md"

  - name: a single unknown outcome fires for ten minutes
    interval: 1m
    input_series:
      - {series: 'understudy_redis_errors_total{job="understudy", instance="a", code="UNKNOWN"}', values: 0x4 1x15}
      - {series: 'understudy_redis_errors_total{job="understudy", instance="a", code="CLUSTERDOWN"}', values: 0+1x20}
    alert_rule_test:
      - {alertname: UnderstudyUnknownOutcomes, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyUnknownOutcomes
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, code: UNKNOWN, instance: a}
            exp_annotations:
              summary: Clients were told that a write may or may not have happened.
              description: "a has answered UNKNOWN in the last 10 minutes. Find the cause, and check the affected writes."
              remedy: "Look for a lost majority, a slow disk, overload or wrong clocks at that time. Then check whether the application repeated or dropped the affected writes. See docs/start/guarantees.md#what-errors-mean"
      - {alertname: UnderstudyUnknownOutcomes, eval_time: 17m, exp_alerts: []}

  - name: locks are not released
    interval: 1m
    input_series:
      - {series: 'understudy_lock_age_seconds{job="understudy", instance="a"}', values: 0 0 0 30 90}
      - {series: 'understudy_lock_age_seconds{job="understudy", instance="b"}', values: 0.02x4}
    alert_rule_test:
      - {alertname: UnderstudyOldLocks, eval_time: 2m, exp_alerts: []}
      - alertname: UnderstudyOldLocks
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: a}
            exp_annotations:
              summary: Keys stay locked.
              description: "Keys on a have been locked for 1m 30s. `understudy status` gives the cause."
              remedy: "Remove the cause that `understudy status` names. See docs/operate/troubleshooting.md#keys-stay-locked"

  - name: certificates expire in 15 days, 13 days and one day
    interval: 1m
    input_series:
      - {series: 'understudy_certificate_expiry_timestamp_seconds{job="understudy", instance="a", file="node.pem"}', values: 1296000x6}
      - {series: 'understudy_certificate_expiry_timestamp_seconds{job="understudy", instance="b", file="node.pem"}', values: 1123200x6}
      - {series: 'understudy_certificate_expiry_timestamp_seconds{job="understudy", instance="c", file="node.pem"}', values: 86400x6}
    alert_rule_test:
      - {alertname: UnderstudyCertificateExpiresSoon, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyCertificateExpiresSoon
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy, instance: b, file: node.pem}
            exp_annotations:
              summary: A certificate expires within 14 days.
              description: "Renew node.pem on b. The node reloads it without a restart."
              remedy: "Replace the certificate files. If your certificates live for less than a month, lower the thresholds of both certificate alerts. See docs/operate/security.md#certificates"
          - exp_labels: {severity: warning, job: understudy, instance: c, file: node.pem}
            exp_annotations:
              summary: A certificate expires within 14 days.
              description: "Renew node.pem on c. The node reloads it without a restart."
              remedy: "Replace the certificate files. If your certificates live for less than a month, lower the thresholds of both certificate alerts. See docs/operate/security.md#certificates"
      - {alertname: UnderstudyCertificateExpiresNow, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyCertificateExpiresNow
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: understudy, instance: c, file: node.pem}
            exp_annotations:
              summary: A certificate expires within two days, or has expired.
              description: "Renew node.pem on c now. Nodes and clients refuse an expired certificate."
              remedy: "Replace the certificate files now. See docs/operate/security.md#certificates"

  - name: an archive stops and resumes, and a current, forgotten or absent archive does not fire
    interval: 1m
    input_series:
      - {series: 'understudy_archive_last_success_timestamp_seconds{job="understudy", instance="a"}', values: 60x11 700}
      - {series: 'understudy_archive_last_success_timestamp_seconds{job="current", instance="b"}', values: 1+60x12}
      - {series: 'understudy_archive_last_success_timestamp_seconds{job="current", instance="cut-off"}', values: 1x12}
      - {series: 'understudy_archive_last_success_timestamp_seconds{job="forgotten", instance="c"}', values: 60x4 0x7}
      - {series: 'understudy_archive_last_success_timestamp_seconds{job="absent", instance="d"}', values: 0x12}
    alert_rule_test:
      - {alertname: UnderstudyArchiveTooOld, eval_time: 8m, exp_alerts: []}
      - alertname: UnderstudyArchiveTooOld
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy}
            exp_annotations:
              summary: The archive is more than 5 minutes old.
              description: "The archive of understudy is 8m 0s old. Check the service that runs `understudy archive follow`."
              remedy: "Read the log of `understudy archive follow`. It may have a full disk, or be unable to reach a partition or the directory group's leader. If you have stopped archiving on purpose, run `understudy archive forget`."
      - {alertname: UnderstudyArchiveTooOld, eval_time: 12m, exp_alerts: []}

  - name: each new gap of the archive fires for an hour, and an old gap does not
    interval: 1m
    input_series:
      - {series: 'understudy_archive_gaps{job="understudy", instance="a"}', values: 1x4 2x70}
      - {series: 'understudy_archive_gaps{job="understudy", instance="cut-off"}', values: 0x75}
    alert_rule_test:
      - {alertname: UnderstudyArchiveGap, eval_time: 4m, exp_alerts: []}
      - alertname: UnderstudyArchiveGap
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy}
            exp_annotations:
              summary: The archive has a new gap.
              description: "A period of understudy cannot be restored. `understudy archive list` shows the period and the cause."
              remedy: "The follower takes a new base by itself. If a file is missing, copy it back from object storage. If the follower was down, compare that time with the covered outage in `understudy status --all`. See docs/operate/archive.md#outages-and-gaps"
      - {alertname: UnderstudyArchiveGap, eval_time: 70m, exp_alerts: []}
