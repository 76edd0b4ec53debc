# Tests of the rules that wait for a day. They use longer steps than alerts_test.yml to run faster.
rule_files: [../../../understudy/deploy/alerts.yml]
evaluation_interval: 10m
tests:
  - name: the newest backup that any node knows becomes too old
    interval: 10m
    input_series:
      - {series: 'understudy_backup_last_success_timestamp_seconds{job="understudy", instance="a"}', values: 3600x169 102000x2}
      - {series: 'understudy_backup_last_success_timestamp_seconds{job="understudy", instance="b"}', values: 60x172}
      - {series: 'understudy_backup_last_success_timestamp_seconds{job="new", instance="c"}', values: 0x172}
    alert_rule_test:
      - {alertname: UnderstudyBackupTooOld, eval_time: 27h, exp_alerts: []}
      - alertname: UnderstudyBackupTooOld
        eval_time: 28h
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy}
            exp_annotations:
              summary: The last backup is more than 26 hours old.
              description: "The last successful backup of understudy was 1d 3h 0m 0s ago. Check the job that runs `understudy backup`."
              remedy: "Read the log of the backup job, and take a backup by hand. The cluster does not know whether the file is copied to a safe place, so monitor that separately. See docs/operate/backup.md"
      - {alertname: UnderstudyBackupTooOld, eval_time: 28h20m, exp_alerts: []}
      - {alertname: UnderstudyBackupNeverTaken, eval_time: 25h, exp_alerts: []}
      - alertname: UnderstudyBackupNeverTaken
        eval_time: 26h10m
        exp_alerts:
          - exp_labels: {severity: warning, job: new}
            exp_annotations:
              summary: The cluster has never been backed up.
              description: "new has run for 26 hours without a backup. Schedule `understudy backup`."
              remedy: "Schedule backups, or delete this rule if the data is disposable. See docs/operate/backup.md"

  - name: an upgrade stays unfinished across a restart, and clusters are not compared
    interval: 10m
    input_series:
      - {series: 'understudy_build_info{job="understudy", instance="a", version="v1"}', values: 1x60 stale 1x85}
      - {series: 'understudy_build_info{job="understudy", instance="b", version="v2"}', values: 1x146}
      - {series: 'understudy_build_info{job="other", instance="c", version="v3"}', values: 1x146}
    alert_rule_test:
      - {alertname: UnderstudyMixedVersions, eval_time: 23h, exp_alerts: []}
      - alertname: UnderstudyMixedVersions
        eval_time: 24h10m
        exp_alerts:
          - exp_labels: {severity: warning, job: understudy}
            exp_annotations:
              summary: An upgrade has not been finished.
              description: "understudy has run 2 different versions for a day. Upgrade the remaining nodes."
              remedy: "Finish the upgrade. See docs/operate/upgrading.md"
