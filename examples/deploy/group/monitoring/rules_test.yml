# Make alerts.yml as prometheus.yml says, and run `promtool test rules rules_test.yml`. A series has
# one value a minute, and `1x5` stands for six ones.
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  # Each new pod is down for two minutes while its image arrives, and then waits to be admitted.
  # The rollout also changes the partitions, and some scrapes see slots between two owners.
  - name: nothing fires in a slow rollout
    interval: 1m
    input_series:
      - {series: 'up{job="rooms",instance="old"}', values: 1x7 0 stale}
      - {series: 'up{job="rooms",instance="new"}', values: _ 0 0 1x27}
      - {series: 'up{job="rooms",instance="last"}', values: _x4 0 0 1x24}
      - {series: 'clusterkit_ready{job="rooms",instance="old"}', values: 1x6 0 stale}
      - {series: 'clusterkit_ready{job="rooms",instance="new"}', values: _x3 0 1x26}
      - {series: 'clusterkit_ready{job="rooms",instance="last"}', values: _x6 0 1x23}
      - series: clusterkit_group_slots_unowned{job="rooms",instance="old"}
        values: 0x6 16384 stale
      - series: clusterkit_group_slots_unowned{job="rooms",instance="new"}
        values: _x3 16384 0 0 0 5461 0x22
      - series: clusterkit_group_slots_unowned{job="rooms",instance="last"}
        values: _x6 16384 5461 0x22
      - {series: 'clusterkit_survives{job="rooms",instance="old"}', values: 1x6 -1 stale}
      - {series: 'clusterkit_survives{job="rooms",instance="new"}', values: _x3 -1 1 1 1 0 1x22}
      - series: clusterkit_group_partitions_differ{job="rooms",instance="new"}
        values: _x3 1x4 0x22
      - {series: 'clusterkit_group_yields{job="rooms",instance="old"}', values: 0x6 1 stale}
      - {series: 'clusterkit_arbiter_trouble{job="rooms",instance="new"}', values: _x3 1 0x26}
      - series: clusterkit_certificate_left_seconds{job="rooms",instance="new"}
        values: _x3 31536000-60x27
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
        exp_samples: []

  - name: an outage of the arbiter pages after a minute, and ends by itself
    interval: 1m
    input_series:
      - {series: 'clusterkit_group_slots_unowned{job="rooms",instance="a"}', values: 0 16384x15 0}
      - {series: 'clusterkit_arbiter_trouble{job="rooms",instance="a"}', values: 0 1x15 0}
      - {series: 'clusterkit_survives{job="rooms",instance="a"}', values: 2 -1x15 2}
    promql_expr_test:
      - expr: &firing count by (alertname, instance, cause) (ALERTS{alertstate="firing"})
        eval_time: 1m45s
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples: &outage
          - {labels: '{alertname="GroupSlotsUnowned"}', value: 1}
          - {labels: '{alertname="GroupArbiterUnusable",instance="a"}', value: 1}
      - {expr: *firing, eval_time: 15m, exp_samples: *outage}
      - {expr: *firing, eval_time: 17m, exp_samples: []}

  - name: a group without any member pages, also beside another job
    interval: 1m
    input_series:
      - {series: 'clusterkit_group_slots_unowned{job="rooms",instance="a"}', values: 0 stale}
      - {series: 'clusterkit_group_slots_unowned{job="other",instance="b"}', values: 0x5}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="GroupSlotsUnowned"}', value: 1}]

  - name: one of two members is cut off, which makes tickets and pages nobody
    interval: 1m
    input_series:
      - {series: 'clusterkit_group_slots_unowned{job="rooms",instance="a"}', values: 0x10}
      - {series: 'clusterkit_group_slots_unowned{job="rooms",instance="b"}', values: 16384x10}
      - {series: 'clusterkit_survives{job="rooms",instance="a"}', values: 0x10}
      - {series: 'clusterkit_survives{job="rooms",instance="b"}', values: -1x10}
      - {series: 'clusterkit_ready{job="rooms",instance="a"}', values: 1x10}
      - {series: 'clusterkit_ready{job="rooms",instance="b"}', values: 0x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="GroupSurvivesNoFailure"}', value: 1}
          - {labels: '{alertname="GroupMemberIdle",instance="b",cause="unready"}', value: 1}

  - name: each idle member has one alert, which names its cause
    interval: 1m
    input_series:
      - {series: 'up{job="rooms",instance="a"}', values: 0x10}
      - {series: 'clusterkit_ready{job="rooms",instance="b"}', values: 0x10}
      - {series: 'clusterkit_group_yields{job="rooms",instance="b"}', values: 1x10}
      - {series: 'clusterkit_group_yields{job="rooms",instance="c"}', values: 1x10}
      - {series: 'clusterkit_group_partitions_differ{job="rooms",instance="d"}', values: 1x10}
      - {series: 'clusterkit_group_partitions_differ{job="rooms",instance="e"}', values: 1x10}
    alert_rule_test:
      - alertname: GroupMemberIdle
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: rooms, instance: a, cause: down, severity: ticket}
            exp_annotations:
              summary: The member a may be idle.
              description: Its HTTP port does not answer. Start it, or let Prometheus reach that port.
          - exp_labels: {job: rooms, instance: b, cause: unready, severity: ticket}
            exp_annotations:
              summary: The member b may be idle.
              description: >-
                It is not ready, because it does not reach its group or a handler hangs. Read its
                log, and check its seeds, its certificate and the network.
          - exp_labels: {job: rooms, instance: c, cause: yields, severity: ticket}
            exp_annotations:
              summary: The member c may be idle.
              description: >-
                Its program has given up its slots. Repair what made the program yield, or restart
                it.
          - exp_labels: {job: rooms, cause: partitions, severity: ticket}
            exp_annotations:
              summary: The member with other partitions may be idle.
              description: >-
                The members differ in their number of partitions, which clusterkit_group_partitions
                shows. Give all the same --partitions.

  - name: one member's certificate enters its last 14 days
    interval: 1m
    input_series:
      - {series: 'clusterkit_group_slots_unowned{job="rooms",instance="a"}', values: 0x20}
      - series: clusterkit_certificate_left_seconds{job="rooms",instance="a"}
        values: 1209900-60x20
      - series: clusterkit_certificate_left_seconds{job="rooms",instance="b"}
        values: 31536000-60x20
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples: [{labels: '{alertname="GroupCertificateExpires"}', value: 1}]
