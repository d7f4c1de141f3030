# For promtool test rules. Each alert is silent at one time, and fires at a later one.
rule_files: [../monitoring/etcdrill.rules.yml]
evaluation_interval: 1m
tests:
  - name: a check that stops after ten minutes
    interval: 1m
    input_series:
      - series: etcdrill_check_timestamp_seconds{inventory="site.yml", instance="admin"}
        values: 0+60x10 600x30
    alert_rule_test:
      - { alertname: EtcdrillCheckStopped, eval_time: 24m }
      - alertname: EtcdrillCheckStopped
        eval_time: 27m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin }
            exp_annotations:
              summary: "The check of site.yml has stopped running, so the other metrics are outdated."
              action: "Run systemctl list-timers 'etcdrill-*' on admin."

  - name: no metrics at all
    interval: 1m
    input_series: []
    alert_rule_test:
      - { alertname: EtcdrillCheckMissing, eval_time: 10m }
      - alertname: EtcdrillCheckMissing
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Prometheus gets no metrics of etcdrill."
              action: "Check node_exporter on the admin host, and the link in its textfile directory."

  - name: one of two admin hosts falls silent
    interval: 1m
    input_series:
      - series: etcdrill_check_timestamp_seconds{inventory="site.yml", instance="admin"}
        values: 0+60x10 stale
      - series: etcdrill_check_timestamp_seconds{inventory="site.yml", instance="other"}
        values: 0+60x40
    alert_rule_test:
      - { alertname: EtcdrillCheckMissing, eval_time: 20m }
      - alertname: EtcdrillCheckMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, instance: admin }
            exp_annotations:
              summary: "Prometheus gets no metrics of etcdrill."
              action: "Check node_exporter on the admin host, and the link in its textfile directory."

  - name: an inventory that cannot be read
    interval: 1m
    input_series:
      - series: etcdrill_check_success{inventory="site.yml", instance="admin"}
        values: 1x10 0x20
    alert_rule_test:
      - { alertname: EtcdrillCheckFailed, eval_time: 15m }
      - alertname: EtcdrillCheckFailed
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin }
            exp_annotations:
              summary: "The check of site.yml ends without a report."
              action: "Run journalctl -u 'etcdrill-check@*' on admin."

  - name: a lost quorum
    interval: 1m
    input_series:
      - series: etcdrill_findings{inventory="site.yml", instance="admin", id="quorum-lost", severity="critical"}
        values: _x5 1x5
    alert_rule_test:
      - { alertname: EtcdrillCriticalFinding, eval_time: 2m }
      - alertname: EtcdrillCriticalFinding
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, inventory: site.yml, instance: admin, id: quorum-lost }
            exp_annotations:
              summary: "etcd in site.yml does not serve, or data is at risk: quorum-lost."
              action: "Run etcdrill status -sudo."

  - name: a stopped member, beside a note
    interval: 1m
    input_series:
      - series: etcdrill_findings{inventory="site.yml", instance="admin", id="member-stopped", severity="error"}
        values: 1x20
      - series: etcdrill_findings{inventory="site.yml", instance="admin", id="slow-disk", severity="info"}
        values: 1x20
    alert_rule_test:
      - { alertname: EtcdrillFinding, eval_time: 5m }
      - alertname: EtcdrillFinding
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin, id: member-stopped }
            exp_annotations:
              summary: "etcd in site.yml needs action: member-stopped."
              action: "Run etcdrill status -sudo."

  - name: two of three voters, beside a single member
    interval: 1m
    input_series:
      - series: etcdrill_spare_voters{inventory="site.yml", instance="admin"}
        values: 1x10 0x20
      - series: etcdrill_voters{inventory="site.yml", instance="admin"}
        values: 3x31
      - series: etcdrill_spare_voters{inventory="one.yml", instance="admin"}
        values: 0x31
      - series: etcdrill_voters{inventory="one.yml", instance="admin"}
        values: 1x31
    alert_rule_test:
      - { alertname: EtcdrillNoSpareVoter, eval_time: 15m }
      - alertname: EtcdrillNoSpareVoter
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, inventory: site.yml, instance: admin }
            exp_annotations:
              summary: "etcd in site.yml loses its quorum if one more voter fails."
              action: "Run etcdrill status -sudo."

  - name: a certificate whose last week begins after ten minutes
    interval: 1m
    input_series:
      - series: etcdrill_certificate_expiry_timestamp_seconds{inventory="site.yml", instance="admin", host="db1", file="/etc/etcd/server.crt"}
        values: 605400x20
    alert_rule_test:
      - { alertname: EtcdrillCertificateExpires, eval_time: 9m }
      - alertname: EtcdrillCertificateExpires
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: critical, inventory: site.yml, instance: admin, host: db1, file: /etc/etcd/server.crt }
            exp_annotations:
              summary: "/etc/etcd/server.crt on db1 expires within 7 days."
              action: "Run etcdrill rotateCerts -plan."

  - name: a killed migration
    interval: 1m
    input_series:
      - series: etcdrill_unfinished_runs{inventory="site.yml", instance="admin"}
        values: 1x130
    alert_rule_test:
      - { alertname: EtcdrillRunUnfinished, eval_time: 110m }
      - alertname: EtcdrillRunUnfinished
        eval_time: 125m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin }
            exp_annotations:
              summary: "A command on site.yml has begun, and has not ended."
              action: "Run etcdrill status -sudo, and then that command again."

  - name: a fence that was left behind
    interval: 1m
    input_series:
      - series: etcdrill_postgres_fences{inventory="site.yml", instance="admin", host="db2"}
        values: 1x20
    alert_rule_test:
      - { alertname: EtcdrillPostgresFenced, eval_time: 10m }
      - alertname: EtcdrillPostgresFenced
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin, host: db2 }
            exp_annotations:
              summary: "PostgreSQL on db2 cannot be promoted, because it has a fence."
              action: "Run etcdrill status -sudo."

  - name: a forgotten pause
    interval: 1m
    input_series:
      - series: etcdrill_postgres_paused{inventory="site.yml", instance="admin", postgres_cluster="pg-shop"}
        values: 1x70
      - series: etcdrill_postgres_paused{inventory="site.yml", instance="admin", postgres_cluster="pg-crm"}
        values: 0x70
    alert_rule_test:
      - { alertname: EtcdrillPostgresPaused, eval_time: 50m }
      - alertname: EtcdrillPostgresPaused
        eval_time: 65m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin, postgres_cluster: pg-shop }
            exp_annotations:
              summary: "pg-shop is paused, so it has no failover."
              action: "Run etcdrill status -sudo."

  - name: checks that need root
    interval: 1m
    input_series:
      - series: etcdrill_skipped_checks{inventory="site.yml", instance="admin"}
        values: 4x70
    alert_rule_test:
      - { alertname: EtcdrillChecksSkipped, eval_time: 50m }
      - alertname: EtcdrillChecksSkipped
        eval_time: 65m
        exp_alerts:
          - exp_labels: { severity: info, inventory: site.yml, instance: admin }
            exp_annotations:
              summary: "status cannot check all of site.yml."
              action: "Run etcdrill status -sudo, and read the lines that begin with a question mark."

  - name: backups that stop
    interval: 1m
    input_series:
      - series: etcdrill_last_backup_timestamp_seconds{inventory="site.yml", instance="admin"}
        values: 60x200
    alert_rule_test:
      - { alertname: EtcdrillBackupOld, eval_time: 180m }
      - alertname: EtcdrillBackupOld
        eval_time: 195m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin }
            exp_annotations:
              summary: "etcd in site.yml has no backup from the last three hours."
              action: "Run journalctl -u 'etcdrill-backup@*' on admin."

  - name: proofs that stop
    interval: 1m
    input_series:
      - series: etcdrill_last_proven_backup_timestamp_seconds{inventory="site.yml", instance="admin"}
        values: 60x1520
    alert_rule_test:
      - { alertname: EtcdrillBackupNotProven, eval_time: 25h }
      - alertname: EtcdrillBackupNotProven
        eval_time: 1515m
        exp_alerts:
          - exp_labels: { severity: warning, inventory: site.yml, instance: admin }
            exp_annotations:
              summary: "etcd in site.yml has no proven backup from the last day."
              action: "Run journalctl -u 'etcdrill-backup@*' on admin."
