# Tests of rules.yaml: promtool test rules rules.test.yaml
rule_files: [rules.yaml]
tests:
  - name: a node is away from minute 2 to 5, and another job is ignored
    interval: 1m
    input_series:
      - { series: 'up{job="roost", instance="a"}', values: 1x10 }
      - { series: 'up{job="roost", instance="b"}', values: 1 1 0 0 0 1x5 }
      - { series: 'up{job="other", instance="c"}', values: 0x10 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 1m }
      - expr: ALERTS
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="NodeDown", alertstate="pending", instance="b", severity="critical"}', value: 1 }]
      - expr: ALERTS
        eval_time: 3m
        exp_samples: [{ labels: 'ALERTS{alertname="NodeDown", alertstate="firing", instance="b", severity="critical"}', value: 1 }]
      - { expr: ALERTS, eval_time: 5m }

  - name: shard 0 changes its leader, and shard 1 loses it
    interval: 1m
    input_series:
      - { series: 'roost_copy_leads{instance="a", shard="0"}', values: 1 1 0x8 }
      - { series: 'roost_copy_leads{instance="b", shard="0"}', values: 0 0 0 1x7 }
      - { series: 'roost_copy_leads{instance="a", shard="1"}', values: 1 1 0x8 }
    alert_rule_test:
      - alertname: ShardLeaderless
        eval_time: 3m
        exp_alerts:
          - exp_labels: { shard: "1", severity: critical }
            exp_annotations: { summary: A shard has no leader. Start the nodes that have its replicas. }

  - name: a disk stalls in minute 2
    interval: 1m
    input_series:
      - { series: 'roost_disk_stalled{instance="a"}', values: 0x6 }
      - { series: 'roost_disk_stalled{instance="b"}', values: 0 0 1 0x3 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 1m }
      - expr: ALERTS
        eval_time: 2m
        exp_samples: [{ labels: 'ALERTS{alertname="DiskStalled", alertstate="firing", instance="b", severity="critical"}', value: 1 }]
      - { expr: ALERTS, eval_time: 5m }

  - name: errors of all nodes add up, and refusals do not count
    interval: 15s
    input_series:
      - { series: 'roost_requests_total{instance="a", status="404"}', values: 0+1000x80 }
      - { series: 'roost_requests_total{instance="a", status="500"}', values: 0+2x80 }
      - { series: 'roost_requests_total{instance="b", status="503"}', values: 0x40 2+2x39 }
    alert_rule_test:
      - { alertname: RequestsFailing, eval_time: 15m }
      - alertname: RequestsFailing
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: Requests keep failing with status 5xx. }

  - name: dead letters keep firing while the shard moves
    interval: 1m
    input_series:
      - { series: 'roost_shard_dead_letters{instance="a", shard="0"}', values: 2 2 stale }
      - { series: 'roost_shard_dead_letters{instance="b", shard="0"}', values: _ _ _ 2 0x5 }
    alert_rule_test:
      - alertname: DeadLetters
        eval_time: 2m
        exp_alerts:
          - exp_labels: { shard: "0", severity: warning }
            exp_annotations: { summary: Messages between entities were refused. Redrive or delete them. }
      - { alertname: DeadLetters, eval_time: 6m }
