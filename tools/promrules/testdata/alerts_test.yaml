# When alerts fire: promtool test rules alerts_test.yaml
rule_files: [../../../deploy/monitoring/alerts.yaml, ../../../deploy/monitoring/node-alerts.yaml]
tests:
  - name: a new model is steady, and raises five times as many alerts on its second day
    interval: 1m
    input_series:
      - {series: 'choir_node_alerts_total{instance="n1",model="risk"}', values: 0+1x1559 1560+5x70}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ChoirManyAlerts",alertstate="firing"})
        eval_time: 2h
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirManyAlerts",alertstate="firing"})
        eval_time: 8h
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirManyAlerts",alertstate="firing"})
        eval_time: 25h
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirManyAlerts",alertstate="firing"})
        eval_time: 27h
        exp_samples: [{value: 1}]
  - name: a shop runs six hours a day
    interval: 1m
    input_series:
      - {series: 'choir_node_alerts_total{instance="n1",model="risk"}', values: 0+1x359 _x1080 0+1x359}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ChoirManyAlerts",alertstate="firing"})
        eval_time: 28h
        exp_samples: []
  - name: a job is submitted after an idle hour, and closes no round
    interval: 1m
    input_series:
      - {series: 'choir_coordinator_jobs{instance="c1",state="running"}', values: 0x59 1x40}
      - {series: 'choir_coordinator_rounds_total{instance="c1",end="closed"}', values: 5x100}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ChoirJobStands",alertstate="firing"})
        eval_time: 72m
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirJobStands",alertstate="firing"})
        eval_time: 91m
        exp_samples: [{value: 1}]
  - name: rounds take 25 minutes, and then stop
    interval: 1m
    input_series:
      - {series: 'choir_coordinator_jobs{instance="c1",state="running"}', values: 1x100}
      - {series: 'choir_coordinator_rounds_total{instance="c1",end="closed"}', values: 0x24 1x24 2x50}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ChoirJobStands",alertstate="firing"})
        eval_time: 49m
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirJobStands",alertstate="firing"})
        eval_time: 79m
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirJobStands",alertstate="firing"})
        eval_time: 86m
        exp_samples: [{value: 1}]
  - name: a job waits over a weekend and then for five days, while another keeps up
    interval: 5m
    input_series:
      - {series: 'choir_coordinator_job_overdue_seconds{instance="c1",name="a"}', values: 0+300x719 0+300x1439 0x20}
      - {series: 'choir_coordinator_job_overdue_seconds{instance="c1",name="b"}', values: 0x2180}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ChoirJobOverdue",alertstate="firing"})
        eval_time: 59h
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirJobOverdue",alertstate="firing"})
        eval_time: 133h
        exp_samples: [{value: 1}]
      - expr: count(ALERTS{alertname="ChoirJobOverdue",alertstate="firing"})
        eval_time: 179h
        exp_samples: [{value: 1}]
      - expr: count(ALERTS{alertname="ChoirJobOverdue",alertstate="firing"})
        eval_time: 181h
        exp_samples: []
  - name: two runs fail, later three for two hours
    interval: 1m
    input_series:
      - {series: 'choir_coordinator_job_failed_runs{instance="c1",name="a"}', values: 1 2 0 1 2 3x119 0x5}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ChoirRunsFail",alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count(ALERTS{alertname="ChoirRunsFail",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{value: 1}]
      - expr: count(ALERTS{alertname="ChoirRunsFail",alertstate="firing"})
        eval_time: 2h
        exp_samples: [{value: 1}]
      - expr: count(ALERTS{alertname="ChoirRunsFail",alertstate="firing"})
        eval_time: 127m
        exp_samples: []
  - name: two coordinators see the same troubles, which begin after ten minutes and last for two hours
    interval: 1m
    input_series:
      - {series: 'choir_coordinator_concerns{instance="c1",kind="quality",severity="critical"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c2",kind="quality",severity="critical"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="baseline",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="drift",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="approval",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="canary",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="import",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="silent",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="blocked",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="stalled",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="excluded",severity="warning"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_nodes_by_state{instance="c1",state="not_ready"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_nodes_by_state{instance="c1",state="damaged"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_nodes_by_state{instance="c1",state="saw_fork"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_nodes_by_state{instance="c1",state="disk_low"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_nodes_declining{instance="c2"}', values: 0x9 2x119 0x5}
      - {series: 'choir_coordinator_nodes_by_state{instance="c1",state="blind"}', values: 9x135}
      - {series: 'choir_coordinator_nodes_by_state{instance="c1",state="resting"}', values: 9x135}
      - {series: 'choir_coordinator_nodes_by_state{instance="c1",state="away"}', values: 9x135}
      - {series: 'choir_coordinator_leader{instance="c1"}', values: 1x135}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="ChoirNodesSawFork",severity="critical"}', value: 1}
          - {labels: '{alertname="ChoirNodesDamaged",severity="warning"}', value: 1}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="ChoirNodesSawFork",severity="critical"}', value: 1}
          - {labels: '{alertname="ChoirQualityFalls",severity="critical"}', value: 1}
          - {labels: '{alertname="ChoirModelAtBaseline",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirColumnDrifts",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirApprovalWaits",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirCanaryWaits",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirJobStalled",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirNodesExcluded",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirImportsFail",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirNodesSilent",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirNodesNotReady",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirNodesTakeNoPart",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirNodesTakeNoRelease",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirNodesDamaged",severity="warning"}', value: 1}
          - {labels: '{alertname="ChoirNodeDisksNearlyFull",severity="warning"}', value: 1}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 132m
        exp_samples: []

  - name: alerts of nodes and of their prediction logs
    interval: 1m
    input_series:
      - {series: 'choir_node_open_alerts{instance="n1",code="import"}', values: 0x9 1x29 0x5}
      - {series: 'choir_node_open_alerts{instance="n1",code="disk"}', values: 1x45}
      - {series: 'choir_node_open_alerts{instance="n1",code="drift"}', values: 0x45}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="late_input",severity="critical"}', values: 0x9 1x29 0x5}
      - {series: 'choir_coordinator_concerns{instance="c1",kind="history",severity="warning"}', values: 0x9 1x29 0x5}
      - {series: 'choir_coordinator_leader{instance="c1"}', values: 1x45}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChoirNodeAlert",code="import"}', value: 1}
          - {labels: '{alertname="ChoirInputsUnavailable"}', value: 2}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 42m
        exp_samples: []
  - name: masked nodes report rows without labels
    interval: 1m
    input_series:
      - {series: 'choir_coordinator_concerns{instance="c1",kind="labels",severity="warning"}', values: 1x90}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ChoirImportsFail",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{value: 1}]
