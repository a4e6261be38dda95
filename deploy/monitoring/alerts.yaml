# Prometheus alerts for a federation. List this file under rule_files, and see
# docs/how-to/monitor.md for the scrape configuration. The rules need only the coordinators'
# metrics. Every coordinator reports the same counts of rounds, jobs, nodes and alerts, so the rules
# use max rather than sum. A rule without a severity label takes the severity from the metric.
groups:
  - name: choir-coordinators
    rules:
      - alert: ChoirNoLeader
        expr: max(choir_coordinator_leader) == 0 or absent(choir_coordinator_leader)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The coordinators have no leader, so the federation cannot make progress
          description: A majority of the coordinators must be running and able to reach each other. Run choir cluster status to see which ones are not responding.

      - alert: ChoirCoordinatorNotReady
        expr: choir_coordinator_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Coordinator {{ $labels.instance }} is not ready
          description: Check its /readyz endpoint or run choir cluster status for the reason. Do not stop another coordinator until this one is ready.

      - alert: ChoirCoordinatorSilent
        expr: count(choir_coordinator_ready) < max(choir_coordinator_voters)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus can scrape only {{ $value }} of the federation's coordinators"
          description: A coordinator is down or is not being scraped. Run choir cluster status to see which one.

      - alert: ChoirJobStands
        expr: >-
          max(choir_coordinator_jobs{state=~"running|queued"}) > 0
          unless max(sum by (instance) (increase(choir_coordinator_rounds_total{end="closed"}[5m]))) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A job is running, but no round has closed for half an hour
          description: Run choir job list to see what the job is waiting for. If your rounds normally take longer, increase this alert's duration.

      - alert: ChoirJobFailed
        expr: max(delta(choir_coordinator_jobs{state="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A job has failed
          description: Run choir job list to see why, and choir job continue NAME to restart the job.

      - alert: ChoirRunsFail
        expr: max by (name) (choir_coordinator_job_failed_runs) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} consecutive runs of job {{ $labels.name }} have failed"
          description: The job retries automatically. Run choir job list to see why it fails.

      - alert: ChoirJobOverdue
        expr: max by (name) (choir_coordinator_job_overdue_seconds) > 3 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "A run of job {{ $labels.name }} is overdue by {{ $value | humanizeDuration }}"
          description: Run choir job list to see what the job is waiting for. The threshold of three days allows for a weekend. Lower it if your nodes are always on.

      - alert: ChoirUpdatesRefused
        expr: sum(increase(choir_coordinator_updates_total{outcome="refused"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Coordinators are rejecting updates from nodes
          description: Check the coordinators' logs or run choir audit show for the node and the reason.

      - alert: ChoirDamagedFiles
        expr: increase(choir_coordinator_damaged_blobs_total[1d]) > 0 or increase(choir_coordinator_damaged_entries_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: Coordinator {{ $labels.instance }} found damaged files on its disk
          description: The files are repaired automatically, but check the disk. Run choir cluster status for details.

      - alert: ChoirCoordinatorCertificateEnds
        expr: choir_coordinator_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of coordinator {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: Renew it with choir cluster renew NAME --root-key root.key. If it expires, the coordinator must be replaced.

      - alert: ChoirRootEnds
        expr: min(choir_coordinator_root_expiry_timestamp_seconds) - time() < 90 * 86400
        labels: {severity: warning}
        annotations:
          summary: The federation's root certificate expires in {{ $value | humanizeDuration }}
          description: Create a new root with choir cluster rotate-root.

      - alert: ChoirDiskNearlyFull
        expr: choir_coordinator_disk_free_bytes < 0.1 * choir_coordinator_disk_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of coordinator {{ $labels.instance }} has {{ $value | humanize1024 }}B left
          description: A coordinator that runs out of disk space cannot be the leader.

  - name: choir-models
    rules:
      - alert: ChoirQualityFalls
        expr: max by (severity) (choir_coordinator_concerns{kind="quality"}) > 0
        for: 15m
        annotations:
          summary: A model's live metrics have got worse
          description: Run choir status to see the model, the affected nodes and the fix. The alert is critical if the decline affects the whole fleet.

      - alert: ChoirInputsUnavailable
        expr: max by (kind, severity) (choir_coordinator_concerns{kind=~"late_input|history"}) > 0
        for: 15m
        annotations:
          summary: A model relies on inputs or history that arrive only after its predictions
          description: Run choir status to see the model, the inputs and the fix.

      - alert: ChoirModelAtBaseline
        expr: max by (severity) (choir_coordinator_concerns{kind="baseline"}) > 0
        for: 15m
        annotations:
          summary: A model is worse or not clearly better than its baseline, or was evaluated on too few rows
          description: Run choir status to see the model, its baseline and the fix. Nodes still serve the model.

      - alert: ChoirColumnDrifts
        expr: max by (severity) (choir_coordinator_concerns{kind="drift"}) > 0
        for: 15m
        annotations:
          summary: A column has drifted from the data that its model was trained on
          description: Run choir status to see the column and the nodes. A common cause is an export that changed its units or category names.

      - alert: ChoirJobStalled
        expr: max by (severity) (choir_coordinator_concerns{kind="stalled"}) > 0
        for: 30m
        annotations:
          summary: A job cannot start a round or publish a release
          description: Run choir status to see the job, the missing nodes and the fix.

      - alert: ChoirApprovalWaits
        expr: max by (severity) (choir_coordinator_concerns{kind="approval"}) > 0
        for: 1h
        annotations:
          summary: A job, a job update or a new coordinator is waiting for approval
          description: Run choir status to see what needs approval and by whom.

      - alert: ChoirCanaryWaits
        expr: max by (severity) (choir_coordinator_concerns{kind="canary"}) > 0
        for: 15m
        annotations:
          summary: A canary release has been waiting a long time for a decision
          description: Run choir status to see the release, then promote it or roll it back.

  - name: choir-fleet
    rules:
      - alert: ChoirImportsFail
        expr: max by (severity) (choir_coordinator_concerns{kind=~"import|labels"}) > 0
        for: 1h
        annotations:
          summary: Nodes have stopped importing data or labels, or rejected their last file
          description: Run choir status to see the nodes, their tables and the type of error.

      - alert: ChoirNodesExcluded
        expr: max by (severity) (choir_coordinator_concerns{kind="excluded"}) > 0
        for: 30m
        annotations:
          summary: Nodes are excluded from a job that they should participate in
          description: Run choir status to list the nodes, and choir node status on each node to see why.

      - alert: ChoirNodesSilent
        expr: max by (severity) (choir_coordinator_concerns{kind="silent"}) > 0
        for: 15m
        annotations:
          summary: Offline nodes have missed a run, or have been offline for longer than a weekend
          description: Run choir status to list the nodes. Start them, or revoke any that are permanently gone.

      - alert: ChoirNodesNotReady
        expr: max(choir_coordinator_nodes_by_state{state="not_ready"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are connected, but not ready"
          description: Run choir cluster nodes to see the nodes and the reasons.

      # Each coordinator counts only the nodes that poll it, so this rule uses sum.
      - alert: ChoirNodesTakeNoPart
        expr: sum(choir_coordinator_nodes_declining) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are declining all of their jobs"
          description: Run choir cluster nodes or choir job show to list the nodes, and choir node status on each node to see why.

      - alert: ChoirNodesTakeNoRelease
        expr: max by (severity) (choir_coordinator_concerns{kind="blocked"}) > 0
        for: 30m
        annotations:
          summary: Nodes cannot install a release or have rejected it
          description: Run choir status to see the nodes and the reasons.

      - alert: ChoirNodesDoNotRenew
        expr: max(choir_coordinator_nodes_expiring) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The certificates of {{ $value }} nodes expire within two days or have expired
          description: Run choir cluster nodes to see when each node was last seen. Start them, or revoke any that are permanently gone.

      - alert: ChoirNodesDamaged
        expr: max(choir_coordinator_nodes_by_state{state="damaged"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes have damaged files"
          description: Run choir status to list the nodes, and choir node status on each node to see the fix.

      - alert: ChoirNodesSawFork
        expr: max(choir_coordinator_nodes_by_state{state="saw_fork"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes have detected a fork of the audit log"
          description: These nodes have stopped training. Run choir status to list them. Save the evidence with choir node head, and notify the privacy officer.

      - alert: ChoirNodeDisksNearlyFull
        expr: max(choir_coordinator_nodes_by_state{state="disk_low"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes have less than a tenth of their disk free"
          description: Run choir status to list the nodes. A node that runs out of disk space cannot store rows or participate in training.
