# Alert rules for the metrics of `etcdrill status -metrics`. They assume the packaged timers:
# a check every five minutes, and a backup every hour.
groups:
  - name: etcdrill
    rules:
      - alert: EtcdrillCheckStopped
        expr: time() - etcdrill_check_timestamp_seconds > 15 * 60
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "The check of {{ $labels.inventory }} has stopped running, so the other metrics are outdated."
          action: "Run systemctl list-timers 'etcdrill-*' on {{ $labels.instance }}."

      # The second part finds one admin host among several that has fallen silent.
      - alert: EtcdrillCheckMissing
        expr: |
          absent(etcdrill_check_timestamp_seconds)
          or (max by (instance) (max_over_time(etcdrill_check_timestamp_seconds[1d]))
              unless on (instance) etcdrill_check_timestamp_seconds)
        for: 15m
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "Prometheus gets no metrics of etcdrill."
          action: "Check node_exporter on the admin host, and the link in its textfile directory."

      - alert: EtcdrillCheckFailed
        expr: etcdrill_check_success == 0
        for: 10m
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "The check of {{ $labels.inventory }} ends without a report."
          action: "Run journalctl -u 'etcdrill-check@*' on {{ $labels.instance }}."

      - alert: EtcdrillCriticalFinding
        expr: max without (severity) (etcdrill_findings{severity="critical"}) > 0
        labels: { level: 0, severity: CRIT, category: etcd }
        annotations:
          summary: "etcd in {{ $labels.inventory }} does not serve, or data is at risk: {{ $labels.id }}."
          action: "Run etcdrill status -sudo."

      - alert: EtcdrillFinding
        expr: max without (severity) (etcdrill_findings{severity=~"error|warning"}) > 0
        for: 6m
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "etcd in {{ $labels.inventory }} needs action: {{ $labels.id }}."
          action: "Run etcdrill status -sudo."

      - alert: EtcdrillNoSpareVoter
        expr: etcdrill_spare_voters == 0 and etcdrill_voters >= 3
        for: 6m
        labels: { level: 0, severity: CRIT, category: etcd }
        annotations:
          summary: "etcd in {{ $labels.inventory }} loses its quorum if one more voter fails."
          action: "Run etcdrill status -sudo."

      - alert: EtcdrillCertificateExpires
        expr: etcdrill_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: { level: 0, severity: CRIT, category: etcd }
        annotations:
          summary: "{{ $labels.file }} on {{ or $labels.host $labels.instance }} expires within 7 days."
          action: "Run etcdrill rotateCerts -plan."

      - alert: EtcdrillRunUnfinished
        expr: etcdrill_unfinished_runs > 0
        for: 2h
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "A command on {{ $labels.inventory }} has begun, and has not ended."
          action: "Run etcdrill status -sudo, and then that command again."

      - alert: EtcdrillPostgresFenced
        expr: etcdrill_postgres_fences > 0
        for: 15m
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "PostgreSQL on {{ $labels.host }} cannot be promoted, because it has a fence."
          action: "Run etcdrill status -sudo."

      - alert: EtcdrillPostgresPaused
        expr: etcdrill_postgres_paused == 1
        for: 1h
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "{{ $labels.postgres_cluster }} is paused, so it has no failover."
          action: "Run etcdrill status -sudo."

      - alert: EtcdrillChecksSkipped
        expr: etcdrill_skipped_checks > 0
        for: 1h
        labels: { level: 2, severity: INFO, category: etcd }
        annotations:
          summary: "status cannot check all of {{ $labels.inventory }}."
          action: "Run etcdrill status -sudo, and read the lines that begin with a question mark."

      # After a restore, the cluster has no backup of its own until the next full hour.
      - alert: EtcdrillBackupOld
        expr: time() - etcdrill_last_backup_timestamp_seconds > 2 * 3600
        for: 70m
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "etcd in {{ $labels.inventory }} has no backup from the last three hours."
          action: "Run journalctl -u 'etcdrill-backup@*' on {{ $labels.instance }}."

      - alert: EtcdrillBackupNotProven
        expr: time() - etcdrill_last_proven_backup_timestamp_seconds > 24 * 3600
        for: 70m
        labels: { level: 1, severity: WARN, category: etcd }
        annotations:
          summary: "etcd in {{ $labels.inventory }} has no proven backup from the last day."
          action: "Run journalctl -u 'etcdrill-backup@*' on {{ $labels.instance }}."
