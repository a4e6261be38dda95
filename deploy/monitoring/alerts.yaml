# Prometheus alerts for a federation: name this file under rule_files. docs/how-to/monitor.md says how to scrape.
# They need only the coordinators' metrics. All coordinators count the same rounds, jobs, nodes and concerns, so one of
# them is enough: max, not sum. A rule without a severity has that of its concern.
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

      - alert: ChoirDiskNearlyFull
        expr: choir_coordinator_disk_free_bytes < 0.1 * choir_coordinator_disk_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of coordinator {{ $labels.instance }} has {{ $value | humanize1024 }}B left
          description: A coordinator without room does not lead.

  - name: choir-models
    rules:
      - alert: ChoirQualityFalls
        expr: max by (severity) (choir_coordinator_concerns{kind="quality"}) > 0
        for: 15m
        annotations:
          summary: A model has become worse on new rows
          description: choir status names the model, the nodes and the cure. It is critical if the whole fleet sees it.

      - alert: ChoirColumnDrifts
        expr: max by (severity) (choir_coordinator_concerns{kind="drift"}) > 0
        for: 15m
        annotations:
          summary: A column is unlike what its model has learnt from
          description: choir status names the column and the nodes. Often an export has changed its unit or its words.

      - alert: ChoirJobStalled
        expr: max by (severity) (choir_coordinator_concerns{kind="stalled"}) > 0
        for: 30m
        annotations:
          summary: A job cannot start a round, or cannot release
          description: choir status names the job, the nodes that it lacks and the fix.

      - alert: ChoirApprovalWaits
        expr: max by (severity) (choir_coordinator_concerns{kind="approval"}) > 0
        for: 1h
        annotations:
          summary: A job, an update or a new coordinator waits for an approval
          description: choir status says who must approve what.

      - alert: ChoirCanaryWaits
        expr: max by (severity) (choir_coordinator_concerns{kind="canary"}) > 0
        for: 15m
        annotations:
          summary: A canary has waited long for a decision
          description: choir status names it. Promote it, or roll it back.

  - name: choir-fleet
    rules:
      - alert: ChoirImportsFail
        expr: max by (severity) (choir_coordinator_concerns{kind="import"}) > 0
        for: 1h
        annotations:
          summary: Nodes have stopped importing, or refused their last file
          description: choir status names the nodes, their tables and the kind of refusal.

      - alert: ChoirNodesExcluded
        expr: max by (severity) (choir_coordinator_concerns{kind="excluded"}) > 0
        for: 30m
        annotations:
          summary: Nodes are excluded from a job that is meant for them
          description: choir status names them; choir node status on their machines says why.

      - alert: ChoirNodesSilent
        expr: max by (severity) (choir_coordinator_concerns{kind="silent"}) > 0
        for: 15m
        annotations:
          summary: Nodes have not called for more than a weekend
          description: choir status names them. Start them, or revoke those that are gone for good.

      - alert: ChoirNodesNotReady
        expr: max(choir_coordinator_nodes_by_state{state="not_ready"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are connected, but not ready"
          description: choir cluster nodes names them and says why.

      # Each coordinator counts the nodes that poll it.
      - alert: ChoirNodesTakeNoPart
        expr: sum(choir_coordinator_nodes_declining) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes take part in none of their jobs"
          description: choir cluster nodes and choir job show name them; choir node status on their machines says why.

      - alert: ChoirNodesTakeNoRelease
        expr: max by (severity) (choir_coordinator_concerns{kind="blocked"}) > 0
        for: 30m
        annotations:
          summary: Nodes cannot take a release, or refuse it
          description: choir status names them and says why.

      - alert: ChoirNodesDoNotRenew
        expr: max(choir_coordinator_nodes_expiring) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The certificates of {{ $value }} nodes end within two days, or have ended
          description: choir cluster nodes shows their last contact. Start them, or revoke those that are gone for good.

      - alert: ChoirNodesDamaged
        expr: max(choir_coordinator_nodes_by_state{state="damaged"}) > 0
        labels: {severity: warning}
        annotations:
          summary: Files of {{ $value }} nodes are damaged
          description: choir status names the nodes; choir node status on their machines names the cure.

      - alert: ChoirNodesSawFork
        expr: max(choir_coordinator_nodes_by_state{state="saw_fork"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes have seen a fork of the audit log"
          description: They have stopped training. choir status names them. Save the evidence with choir node head, and tell the privacy officer.

      - alert: ChoirNodeDisksNearlyFull
        expr: max(choir_coordinator_nodes_by_state{state="disk_low"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes have less than a tenth of their disk free"
          description: choir status names them. A node without room takes no rows and no part.
