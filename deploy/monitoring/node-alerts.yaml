# Optional alerts for a Prometheus server that can scrape nodes directly, such as the node owner's.
# They identify the node, and do not rely on the coordinators, since a malicious coordinator could
# hide a fork of the audit log. They also work if privacy rules hide a problem from the coordinators.
groups:
  - name: choir-nodes
    rules:
      # The excluded codes have their own rules below, which also work with older nodes.
      - alert: ChoirNodeAlert
        expr: choir_node_open_alerts{code!~"fork|damage|disk"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has an alert with the code {{ $labels.code }}
          description: Run choir node status on that machine to see the problem and the fix.

      - alert: ChoirNodeNotReady
        expr: choir_node_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is not ready
          description: Check its /readyz endpoint or run choir node status for the reason.

      - alert: ChoirNodeTakesNoPart
        expr: >-
          sum by (instance) (increase(choir_node_tasks_total{result="not_done"}[1h])) > 2
          unless sum by (instance) (increase(choir_node_tasks_total{result="done"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is not completing any of its tasks
          description: Run choir node status on that machine to see why.

      - alert: ChoirNodeCertificateEnds
        expr: choir_node_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of node {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: A node normally renews its certificate several days before it expires. Check the node's log to see why renewal failed.

      - alert: ChoirDamagedRows
        expr: choir_node_damaged_rows > 0 or choir_node_store_damaged > 0 or choir_node_damaged > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has damaged files
          description: Run choir node status on that machine to see the damage and the fix.

      - alert: ChoirAuditFork
        expr: choir_node_audit_fork > 0
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} has detected a fork of the audit log
          description: The node has stopped training. Save the evidence with choir node head, and notify the privacy officer.

      # The usual rate is averaged over the hours in which the node was running. The rule applies
      # only once the model has been served for a day.
      - alert: ChoirManyAlerts
        expr: >-
          sum by (instance, model) (increase(choir_node_alerts_total[1h])) > 20
          and sum by (instance, model) (increase(choir_node_alerts_total[1h]))
          > 3 * sum by (instance, model) (avg_over_time(rate(choir_node_alerts_total[10m])[1d:10m] offset 1h)) * 3600
          and sum by (instance, model) (count_over_time(choir_node_alerts_total[1d] offset 1d))
        labels: {severity: warning}
        annotations:
          summary: Model {{ $labels.model }} on {{ $labels.instance }} is flagging predictions at over three times its usual rate
          description: Either the predicted risk has really increased, or the model no longer fits the data. Inspect some of the predictions.

      - alert: ChoirNodeDiskNearlyFull
        expr: choir_node_disk_free_bytes < 0.1 * choir_node_disk_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of node {{ $labels.instance }} has {{ $value | humanize1024 }}B left
          description: A node that runs out of disk space cannot store rows or participate in training.
