# Make alerts.yml as prometheus.yml says, and run `promtool test rules rules_test.yml`. A series has
# one value a minute, and `1x5` stands for six ones.
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: nothing fires in a slow rolling restart
    interval: 1m
    input_series:
      - {series: 'up{job="store",instance="a"}', values: 1 0 0 1x27}
      - {series: 'up{job="store",instance="b"}', values: 1x5 0 0 1x22}
      - {series: 'clusterkit_ready{job="store",instance="a"}', values: 1 stale _ 0 0 1x25}
      - {series: 'clusterkit_ready{job="store",instance="b"}', values: 1x5 stale _ 0 0 1x20}
      - {series: 'clusterkit_survives{job="store",instance="a"}', values: 1 stale _ -1 0 1 0x3 1x20}
      - {series: 'clusterkit_survives{job="store",instance="b"}', values: 1 0x3 1 stale _ -1 0 1x20}
      - {series: 'clusterkit_other_cluster{job="store",instance="a",age="elder"}', values: 0x30}
      - {series: 'clusterkit_placement_paused{job="store",instance="a"}', values: 1x10 0x19}
      - {series: 'clusterkit_disk_free_bytes{job="store",instance="a"}', values: 3000000000x30}
      - series: clusterkit_certificate_left_seconds{job="store",instance="a"}
        values: 31536000-60x30
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
        exp_samples: []

  - name: a lost majority pages after a minute
    interval: 1m
    input_series:
      - {series: 'clusterkit_survives{job="store",instance="a"}', values: 1 -1x15 1}
    promql_expr_test:
      - expr: &firing count by (alertname, instance, node) (ALERTS{alertstate="firing"})
        eval_time: 1m45s
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples: &down
          - {labels: '{alertname="ServiceDown"}', value: 1}
      - {expr: *firing, eval_time: 16m, exp_samples: *down}
      - {expr: *firing, eval_time: 17m, exp_samples: []}

  - name: a service of which no node answers pages
    interval: 1m
    input_series:
      - {series: 'clusterkit_survives{job="store",instance="a"}', values: 1 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: *down}

  - name: one node that is lost and one that is cut off make tickets, and do not page
    interval: 1m
    input_series:
      - {series: 'clusterkit_survives{job="store",instance="a"}', values: 0x15}
      - {series: 'clusterkit_survives{job="store",instance="cut"}', values: -1x15}
      - {series: 'up{job="store",instance="cut"}', values: 1x15}
      - {series: 'clusterkit_ready{job="store",instance="cut"}', values: 0x15}
      - {series: 'up{job="store",instance="lost"}', values: 0x15}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ServiceSurvivesNoFailure"}', value: 1}
          - {labels: '{alertname="ServiceNodeUnready",instance="cut"}', value: 1}
          - {labels: '{alertname="ServiceNodeUnready",instance="lost"}', value: 1}

  - name: a pod that is no target any more makes a ticket, and the view of one that is cut off does not
    interval: 1m
    input_series:
      - {series: 'clusterkit_survives{job="store",instance="a"}', values: 1x15}
      - {series: 'clusterkit_nodes_fail{job="store",instance="a"}', values: 0x4 1x10}
      - {series: 'clusterkit_nodes_fail{job="store",instance="cut"}', values: 2x15}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="ServiceNodeGone"}', value: 1}

  - name: a second cluster and a slow node fire once each, however many nodes report them
    interval: 1m
    input_series:
      - {series: 'clusterkit_survives{job="store",instance="a"}', values: 1x5}
      - {series: 'clusterkit_other_cluster{job="store",instance="a",age="elder"}', values: 0x5}
      - {series: 'clusterkit_other_cluster{job="store",instance="a",age="younger"}', values: 1x5}
      - {series: 'clusterkit_other_cluster{job="store",instance="b",age="elder"}', values: 1x5}
      - {series: 'clusterkit_slow_node_seconds{job="store",instance="a",node="c"}', values: 0.4x5}
      - {series: 'clusterkit_slow_node_seconds{job="store",instance="b",node="c"}', values: 0.4x5}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ServiceHasTwoClusters"}', value: 1}
          - {labels: '{alertname="ServiceNodeSlow",node="c"}', value: 1}

  - name: a low disk, an old certificate and a forgotten pause make tickets
    interval: 1m
    input_series:
      - {series: 'clusterkit_survives{job="store",instance="a"}', values: 1x60}
      - {series: 'clusterkit_disk_free_bytes{job="store",instance="a"}', values: 2000000000x60}
      - {series: 'clusterkit_placement_paused{job="store",instance="a"}', values: 1x60}
      - {series: 'clusterkit_placement_paused{job="store",instance="b"}', values: 0x60}
      - {series: 'clusterkit_certificate_left_seconds{job="store",instance="a"}', values: 1e6x60}
      - {series: 'clusterkit_certificate_left_seconds{job="store",instance="b"}', values: 9e6x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="ServiceDiskLow",instance="a"}', value: 1}
          - {labels: '{alertname="ServiceCertificateExpires"}', value: 1}
          - {labels: '{alertname="ServicePlacementPaused"}', value: 1}
