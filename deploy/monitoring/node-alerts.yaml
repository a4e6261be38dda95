# Optional alerts for a Prometheus that can scrape nodes, such as their owner's. They name the node, and do not depend on
# what coordinators hear or pass on: a dishonest one would hide a fork. ChoirManyAlerts has no counterpart in alerts.yaml.
groups:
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

      - alert: ChoirNodeDiskNearlyFull
        expr: choir_node_disk_free_bytes < 0.1 * choir_node_disk_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of node {{ $labels.instance }} has {{ $value | humanize1024 }}B left
          description: A node without room takes no rows and no part.
