# Prometheus alerts for a federation: name this file under rule_files. docs/how-to/monitor.md says how to scrape.
# All coordinators count the same rounds and jobs, so one of them is enough: max, not sum.
groups:
  - name: choir-coordinators
    rules:
      - alert: ChoirNoLeader
        expr: max(choir_coordinator_leader) == 0 or absent(choir_coordinator_leader)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No coordinator leads, so nothing is decided
          description: A majority of the coordinators must be running and reach each other. choir cluster status names those that do not answer.

      - alert: ChoirCoordinatorNotReady
        expr: choir_coordinator_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Coordinator {{ $labels.instance }} is not ready
          description: Its /readyz and choir cluster status say why. Do not stop another coordinator meanwhile.

      - alert: ChoirCoordinatorSilent
        expr: count(choir_coordinator_ready) < max(choir_coordinator_voters)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} coordinators answer Prometheus, and the federation has more"
          description: One is down, or is not scraped. choir cluster status names it.

      - alert: ChoirJobStands
        expr: >-
          max(choir_coordinator_jobs{state=~"running|queued"}) > 0
          unless max(sum by (instance) (increase(choir_coordinator_rounds_total{end="closed"}[5m]))) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A job runs, and no round has closed for half an hour
          description: choir job list says what it waits for. Where rounds take longer, give this alert more time.

      - alert: ChoirJobFailed
        expr: max(delta(choir_coordinator_jobs{state="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A job has failed
          description: choir job list says why; choir job continue NAME brings it back.

      - alert: ChoirRunsFail
        expr: max by (name) (choir_coordinator_job_failed_runs) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} runs in a row of job {{ $labels.name }} have failed"
          description: It tries again by itself, and choir job list says why it fails.

      - alert: ChoirJobOverdue
        expr: max by (name) (choir_coordinator_job_overdue_seconds) > 3 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "A run of job {{ $labels.name }} has been due for {{ $value | humanizeDuration }}"
          description: choir job list says what it waits for. Three days outlast a weekend; where nodes are always on, give this alert less.

      - alert: ChoirUpdatesRefused
        expr: sum(increase(choir_coordinator_updates_total{outcome="refused"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Updates of nodes are refused
          description: The coordinators' logs and choir audit show name the node and the reason.

      - alert: ChoirDamagedFiles
        expr: increase(choir_coordinator_damaged_blobs_total[1d]) > 0 or increase(choir_coordinator_damaged_entries_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: The disk of coordinator {{ $labels.instance }} damages files
          description: They are repaired by itself. Look after the disk; choir cluster status says what it was.

      - alert: ChoirCoordinatorCertificateEnds
        expr: choir_coordinator_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of coordinator {{ $labels.instance }} ends in {{ $value | humanizeDuration }}
          description: It is renewed by choir cluster renew NAME --root-key root.key. Once it has ended the coordinator must be replaced.

      - alert: ChoirRootEnds
        expr: min(choir_coordinator_root_expiry_timestamp_seconds) - time() < 90 * 86400
        labels: {severity: warning}
        annotations:
          summary: The federation's root certificate ends in {{ $value | humanizeDuration }}
          description: choir cluster rotate-root makes a new one.

      - alert: ChoirNodesTakeNoRelease
        expr: max(choir_coordinator_nodes_blocked) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes cannot take a release, or refuse it"
          description: choir cluster nodes names them and says why.

      - alert: ChoirNodesDoNotRenew
        expr: max(choir_coordinator_nodes_expiring) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The certificates of {{ $value }} nodes end within two days, or have ended
          description: choir cluster nodes shows their last contact. Start them, or revoke those that are gone for good.

  - name: choir-nodes
    rules:
      - alert: ChoirNodeNotReady
        expr: choir_node_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is not ready
          description: Its /readyz and choir node status say why.

      - alert: ChoirNodeTakesNoPart
        expr: >-
          sum by (instance) (increase(choir_node_tasks_total{result="not_done"}[1h])) > 2
          unless sum by (instance) (increase(choir_node_tasks_total{result="done"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} does none of its tasks
          description: choir node status on that machine says why.

      - alert: ChoirNodeCertificateEnds
        expr: choir_node_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of node {{ $labels.instance }} ends in {{ $value | humanizeDuration }}
          description: A node renews it by itself days before. Its log says why it could not.

      - alert: ChoirDamagedRows
        expr: choir_node_damaged_rows > 0 or choir_node_store_damaged > 0 or choir_node_damaged > 0
        labels: {severity: warning}
        annotations:
          summary: Files of node {{ $labels.instance }} are damaged
          description: choir node status on that machine names the damage and the cure.

      - alert: ChoirAuditFork
        expr: choir_node_audit_fork > 0
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} has seen a fork of the audit log
          description: It has stopped training. Save the evidence with choir node head, and tell the privacy officer.

      # The usual rate is that of the hours in which the node ran. The model must be a day old.
      - alert: ChoirManyAlerts
        expr: >-
          sum by (instance, model) (increase(choir_node_alerts_total[1h])) > 20
          and sum by (instance, model) (increase(choir_node_alerts_total[1h]))
          > 3 * sum by (instance, model) (avg_over_time(rate(choir_node_alerts_total[10m])[1d:10m] offset 1h)) * 3600
          and sum by (instance, model) (count_over_time(choir_node_alerts_total[1d] offset 1d))
        labels: {severity: warning}
        annotations:
          summary: Model {{ $labels.model }} raises three times its usual alerts on {{ $labels.instance }}
          description: The risk has grown, or the model no longer fits. Look at some of the predictions.

  - name: choir-both
    rules:
      - alert: ChoirDiskNearlyFull
        expr: >-
          choir_coordinator_disk_free_bytes < 0.1 * choir_coordinator_disk_bytes
          or choir_node_disk_free_bytes < 0.1 * choir_node_disk_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left
          description: A coordinator without room does not lead, a node without room takes no part.

