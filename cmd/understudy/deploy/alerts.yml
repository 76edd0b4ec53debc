# Prometheus alert rules for Understudy. Add this file to rule_files, and give each cluster a scrape job of its own.
# The remedy of each alert says what to do, and may name a page of the manual. docs/operate/alerts.md lists the alerts.
groups:
  - name: understudy
    rules:
      - alert: UnderstudyPartitionUnavailable
        # The second condition also works without the directory group. It ignores nodes that are still starting.
        expr: |
          max by (job) (understudy_partitions_unavailable) > 0
          or
          max by (job) (understudy_warning{code="no_leader"} and on (job, instance) understudy_ready == 1) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Partitions are unavailable.
          description: "Reads and writes fail in some partitions of {{ $labels.job }}. Run `understudy status` to see the cause."
          remedy: "Start the missing nodes, or repair the network. This alert also fires if a single node is cut off, because its clients fail too. See docs/operate/troubleshooting.md#no-leader"

      - alert: UnderstudyNodeDown
        # The second condition finds nodes in a job with another name, if they have reported metrics within a day.
        expr: |
          up{job=~".*understudy.*"} == 0
          or
          up == 0 and on (job, instance) last_over_time(understudy_build_info[1d])
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: A node is down.
          description: "Prometheus cannot scrape {{ $labels.instance }}. Start the node, and restart no other node until it is back."
          remedy: "Start the node. If it is permanently lost, replace it. After you remove a node, remove its scrape target too. See docs/operate/troubleshooting.md#a-node-exits"

      - alert: UnderstudyNodeUnreachable
        expr: count by (job, node) (understudy_peer_up == 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node is down for some of the other nodes.
          description: "Node {{ $labels.node }} of {{ $labels.job }} is silent for {{ $value }} of its peers. Start it, or repair the network."
          remedy: "Start the node, or repair the network. Prometheus may lack a scrape target for this member. See docs/operate/troubleshooting.md#connections-fail"

      - alert: UnderstudyLinkFaulty
        # A link that is silent all the time raises UnderstudyNodeUnreachable instead.
        expr: avg_over_time(understudy_peer_link_healthy[5m]) < 0.5 and max_over_time(understudy_peer_up[1m]) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The link between two running nodes is faulty.
          description: "The link between {{ $labels.instance }} and node {{ $labels.node }} is faulty. `understudy status` names the fault. Stop no node meanwhile."
          remedy: "Run `understudy status --links`, and repair the link. Until then, the cluster may not tolerate a failure. See docs/operate/troubleshooting.md#faulty-links-and-lagging-nodes"

      - alert: UnderstudyNodeLagging
        expr: max by (job, node) (understudy_node_lagging) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node is impaired, because it does not keep up with its leaders.
          description: "Node {{ $labels.node }} of {{ $labels.job }} is lagging. Check its links and its disk, and stop no other node meanwhile."
          remedy: "Check whether the node's link or disk is too slow for the write load. If another node stopped, writes would wait for this one. See docs/operate/troubleshooting.md#faulty-links-and-lagging-nodes"

      - alert: UnderstudyNodeNotReady
        expr: understudy_ready == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A node is not ready, because it is starting or impaired.
          description: "The cluster cannot rely on {{ $labels.instance }}. Its path /readyz?verbose gives the reason."
          remedy: "Read the reason at /readyz?verbose. Do not restart a node that is catching up. See docs/operate/monitoring.md#health-checks"

      - alert: UnderstudyMetricsMissing
        # With several clusters, this fires only if all of them are missing.
        expr: absent(understudy_build_info)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No node reports metrics.
          description: "Either all nodes are down or Prometheus no longer scrapes them."
          remedy: "If the nodes are running, check the scrape configuration, and that --http listens on an address that Prometheus can reach. See docs/operate/monitoring.md#prometheus"

      - alert: UnderstudyStatusWarning
        expr: max by (job) (understudy_status_warnings) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The cluster needs attention.
          description: "`understudy status` reports warnings for {{ $labels.job }} ({{ $value }} now). The status page shows them too."
          remedy: "Run `understudy status`, which names each problem and the next step. See docs/operate/troubleshooting.md"

      - alert: UnderstudyStorageFault
        expr: understudy_warning{code=~"disk_stuck|stopped"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A node is impaired, because its disk does not respond or a replica has stopped.
          description: "{{ $labels.instance }} reports {{ $labels.code }}. Read its log and check its disk."
          remedy: "For disk_stuck, repair the disk or stop the node. For stopped, keep the log and see docs/operate/troubleshooting.md#messages-that-indicate-a-bug"

      - alert: UnderstudyReplicasDiffer
        expr: max by (job) (understudy_warning{code="data_differs"}) == 1
        labels:
          severity: critical
        annotations:
          summary: Replicas hold different data.
          description: "Replicas in {{ $labels.job }} differ, or most have lost acknowledged writes. Run `understudy status`."
          remedy: "Copy the data directories, find out which replicas are right, and rebuild the others. See docs/operate/recovery.md#if-replicas-differ"

      - alert: UnderstudyWritesRejected
        expr: understudy_warning{code=~"disk_full|memory_full"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A node is impaired, because its memory or disk is full.
          description: "{{ $labels.instance }} reports {{ $labels.code }}, so its partitions cannot grow, or continue without it. Delete keys, or add capacity."
          remedy: "Delete keys, add nodes, or raise the node's memory limit or disk size. See docs/operate/troubleshooting.md#writes-are-rejected"

      - alert: UnderstudyDataFileMissing
        expr: understudy_warning{code="file_missing"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A file was deleted from a data directory.
          description: "{{ $labels.instance }} could not restart with all its data. Take a backup now, and find out what deletes the files."
          remedy: "Take a backup now, and then replace the affected nodes one at a time. See docs/operate/troubleshooting.md#deleted-files"

      - alert: UnderstudyDiskNearlyFull
        expr: |
          understudy_disk_free_bytes / understudy_disk_size_bytes < 0.2
          or
          understudy_disk_free_bytes / understudy_disk_size_bytes and on (job, instance) understudy_warning{code="disk_low"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A data volume is nearly full.
          description: "The volume of {{ $labels.instance }} has {{ $value | humanizePercentage }} free. Enlarge it, add nodes, or delete keys."
          remedy: "Free space before the disk is full and writes are rejected. See docs/operate/running.md#full-disk"

      - alert: UnderstudyMemoryNearlyFull
        # Keys that can be evicted do not count. Older releases do not report them.
        expr: (understudy_data_bytes - understudy_evictable_bytes or understudy_data_bytes) / (understudy_max_memory_bytes > 0) > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node is close to its memory limit.
          description: "The data on {{ $labels.instance }} takes {{ $value | humanizePercentage }} of --max-memory. Raise the limit, add nodes, or delete keys."
          remedy: "Free memory before the limit is reached and writes are rejected. See docs/operate/troubleshooting.md#writes-are-rejected"

      - alert: UnderstudyDataExceedsBudget
        expr: understudy_memory_used_bytes{share="data"} / understudy_memory_share_bytes{share="data"} > 1.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node holds more data than its memory budget allows.
          description: "The data on {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its share of the budget. Add memory or nodes, or delete keys."
          remedy: "Heavy load can exhaust the node's memory. Add memory or nodes, or delete keys. Then set --max-memory auto. See docs/operate/running.md#memory-budget"

      # A busy node may use all of its budget, so it is safe within a budget that its machine can hold.
      # This alert works only on Linux.
      - alert: UnderstudyProcessMemoryHigh
        expr: |
          process_resident_memory_bytes / understudy_memory_capacity_bytes > 0.8
          unless (process_resident_memory_bytes <= understudy_memory_budget_bytes and understudy_memory_budget_bytes <= understudy_memory_capacity_bytes)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node is close to running out of memory.
          description: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the memory of its machine or container. Add memory or nodes."
          remedy: "The system may kill the process. Follow the memory notes of `understudy status`, and check that --memory-budget is not too high. See docs/operate/troubleshooting.md#memory-notes"

      - alert: UnderstudySlowSyncs
        expr: histogram_quantile(0.99, rate(understudy_disk_sync_duration_seconds_bucket[5m])) > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A disk syncs slowly.
          description: "The 99th percentile of journal syncs on {{ $labels.instance }} is {{ $value | humanizeDuration }}. Check the disk and its other users."
          remedy: "Writes wait for these syncs. Look for other processes on the same disk, an exhausted I/O quota or a failing disk. Use a local SSD if you can."

      - alert: UnderstudyOverloaded
        expr: rate(understudy_redis_errors_total{code="OVERLOADED"}[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A node refuses commands because of load.
          description: "{{ $labels.instance }} answers OVERLOADED {{ $value | humanize }} times a second. Reduce the load, or add nodes."
          remedy: "The error text names the exhausted resource. Reduce the number or size of concurrent commands, or add nodes. Check for slow syncs too. See docs/operate/slow-commands.md"

      - alert: UnderstudyUnknownOutcomes
        expr: increase(understudy_redis_errors_total{code="UNKNOWN"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Clients were told that a write may or may not have happened.
          description: "{{ $labels.instance }} has answered UNKNOWN in the last 10 minutes. Find the cause, and check the affected writes."
          remedy: "Look for a lost majority, a slow disk, overload or wrong clocks at that time. Then check whether the application repeated or dropped the affected writes. See docs/start/guarantees.md#what-errors-mean"

      - alert: UnderstudyOldLocks
        expr: understudy_lock_age_seconds >= 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Keys stay locked.
          description: "Keys on {{ $labels.instance }} have been locked for {{ $value | humanizeDuration }}. `understudy status` gives the cause."
          remedy: "Remove the cause that `understudy status` names. See docs/operate/troubleshooting.md#keys-stay-locked"

      - alert: UnderstudyBackupTooOld
        # 26 hours allow a daily backup two hours of delay.
        expr: time() - (max by (job) (understudy_backup_last_success_timestamp_seconds) > 0) > 26 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The last backup is more than 26 hours old.
          description: "The last successful backup of {{ $labels.job }} was {{ $value | humanizeDuration }} ago. Check the job that runs `understudy backup`."
          remedy: "Read the log of the backup job, and take a backup by hand. The cluster does not know whether the file is copied to a safe place, so monitor that separately. See docs/operate/backup.md"

      - alert: UnderstudyBackupNeverTaken
        expr: max by (job) (understudy_backup_last_success_timestamp_seconds) == 0
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: The cluster has never been backed up.
          description: "{{ $labels.job }} has run for 26 hours without a backup. Schedule `understudy backup`."
          remedy: "Schedule backups, or delete this rule if the data is disposable. See docs/operate/backup.md"

      - alert: UnderstudyArchiveTooOld
        expr: time() - (max by (job) (understudy_archive_last_success_timestamp_seconds) > 0) > 5 * 60
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The archive is more than 5 minutes old.
          description: "The archive of {{ $labels.job }} is {{ $value | humanizeDuration }} old. Check the service that runs `understudy archive follow`."
          remedy: "Read the log of `understudy archive follow`. It may have a full disk, or be unable to reach a partition or the directory group's leader. If you have stopped archiving on purpose, run `understudy archive forget`."

      - alert: UnderstudyArchiveGap
        expr: max by (job) (understudy_archive_gaps) > min_over_time((max by (job) (understudy_archive_gaps))[1h:15s])
        labels:
          severity: warning
        annotations:
          summary: The archive has a new gap.
          description: "A period of {{ $labels.job }} cannot be restored. `understudy archive list` shows the period and the cause."
          remedy: "The follower takes a new base by itself. If a file is missing, copy it back from object storage. If the follower was down, compare that time with the covered outage in `understudy status --all`. See docs/operate/archive.md#outages-and-gaps"

      - alert: UnderstudyMixedVersions
        # last_over_time keeps a restart from resetting the day.
        expr: count by (job) (count by (job, version) (last_over_time(understudy_build_info[15m]))) > 1
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: An upgrade has not been finished.
          description: "{{ $labels.job }} has run {{ $value }} different versions for a day. Upgrade the remaining nodes."
          remedy: "Finish the upgrade. See docs/operate/upgrading.md"

      - alert: UnderstudyCertificateExpiresSoon
        expr: understudy_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A certificate expires within 14 days.
          description: "Renew {{ $labels.file }} on {{ $labels.instance }}. The node reloads it without a restart."
          remedy: "Replace the certificate files. If your certificates live for less than a month, lower the thresholds of both certificate alerts. See docs/operate/security.md#certificates"

      - alert: UnderstudyCertificateExpiresNow
        expr: understudy_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A certificate expires within two days, or has expired.
          description: "Renew {{ $labels.file }} on {{ $labels.instance }} now. Nodes and clients refuse an expired certificate."
          remedy: "Replace the certificate files now. See docs/operate/security.md#certificates"

      - alert: UnderstudyCAExpiresSoon
        # This fires 14 days before the CA expires. A short-lived CA that outlives the certificate counts only in the last fifth of its life.
        expr: understudy_ca_expiry_timestamp_seconds - time() and on (job, instance) understudy_warning{code="ca_expiring"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The CA of a certificate expires soon.
          description: "The CA of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. Add a new CA everywhere, and then renew the certificates."
          remedy: "Change the CA. See docs/operate/security.md#certificates"

      - alert: UnderstudyCredentialsRejected
        expr: understudy_warning{code="credentials_rejected"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A node cannot load its certificate, secret or password.
          description: "{{ $labels.instance }} keeps its previous credentials, and could not restart. `understudy status` names the file."
          remedy: "Correct the file before the node restarts. See docs/operate/security.md"
