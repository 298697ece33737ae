# Each alert, both ways: promtool test rules alerts_test.yaml
#
# A test lists all alerts that fire at an instant, so it also checks that no others
# do. The first tests cover healthy clusters.
rule_files: [alerts.yaml, rules.yaml]
evaluation_interval: 1m

tests:
  # Healthy clusters.

  - name: three nodes outside Kubernetes, without a cluster name, one restarted
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{job="divvy",instance="a",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{job="divvy",instance="b",state="participant"}', values: '1x20 stale _x5 1x30'}
      - {series: 'cluster_node_info{job="divvy",instance="c",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '3x20 2x5 3x30'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '3x20 stale _x5 3x30'}
      - {series: 'cluster_node_peers{job="divvy",instance="c",state="participant"}', values: '3x20 2x5 3x30'}
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="terminating"}', values: '0x18 1x2 0x36'}
      - {series: 'cluster_node_gossip_health_score{job="divvy",instance="a"}', values: '0x18 1x3 0x36'}
      - {series: 'cluster_node_gossip_received_events_total{job="divvy",instance="a",event="node_conflict"}', values: '0x25 2x30'}
      - {series: 'cluster_ready_for_traffic{job="divvy",instance="a"}', values: '1x60'}
      - {series: 'divvy_cluster_peers_missing{job="divvy",instance="a"}', values: '0x60'}
      - {series: 'divvy_cluster_peers_missing{job="divvy",instance="b"}', values: '0x20 1x5 0x30'}
      - {series: 'divvy_cluster_unconverged_seconds{job="divvy",instance="a"}', values: '0x20 1 0x36'}
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="a",peer="b"}', values: '0.05x60'}
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="b",peer="a"}', values: '-0.05x60'}
      - {series: 'divvy_config_hash{job="divvy",instance="a",sha256="f00"}', values: '1x20 stale'}
      - {series: 'divvy_config_hash{job="divvy",instance="a",sha256="ba5"}', values: '_x20 1x40'}
      - {series: 'divvy_config_hash{job="divvy",instance="b",sha256="f00"}', values: '1x20 stale'}
      - {series: 'divvy_config_hash{job="divvy",instance="b",sha256="ba5"}', values: '_x26 1x34'}
      - {series: 'divvy_config_hash{job="divvy",instance="c",sha256="f00"}', values: '1x30 stale'}
      - {series: 'divvy_config_hash{job="divvy",instance="c",sha256="ba5"}', values: '_x30 1x30'}
      - {series: 'divvy_config_last_load_successful{job="divvy",instance="a"}', values: '1x20 0x3 1x37'}
      - {series: 'divvy_component_controller_running_components{job="divvy",instance="a",health_type="healthy"}', values: '9x60'}
      - {series: 'divvy_component_controller_running_components{job="divvy",instance="a",health_type="unhealthy"}', values: '0x10 1x5 0x45'}
      - {series: 'divvy_fleet_targets_unowned{job="divvy",instance="a",component_id="s"}', values: '0x20 7x3 0x37'}
      - {series: 'divvy_fleet_targets_multiple{job="divvy",instance="a",component_id="s"}', values: '0x20 7x3 0x37'}
      - {series: 'divvy_fleet_nodes_disagreeing{job="divvy",instance="a",component_id="s"}', values: '0x20 1x3 0x37'}
      - {series: 'divvy_fleet_silent_nodes{job="divvy",instance="a"}', values: '0x20 1x3 0x37'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="a",component_id="s"}', values: '12x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="b",component_id="s"}', values: '12x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="c",component_id="s"}', values: '12x60'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="a",component_id="s"}', values: '0+240x60'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="b",component_id="s"}', values: '0+240x60'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="c",component_id="s"}', values: '0+240x60'}
      - {series: 'divvy_scrape_slots_missed_total{job="divvy",instance="a",component_id="s"}', values: '0x20 40x40'}
      - {series: 'divvy_remote_backlog_seconds{job="divvy",instance="a",component_id="w",url="u"}', values: '0x10 0+60x8 600-60x10 0x31'}
      - {series: 'divvy_remote_log_degraded{job="divvy",instance="a",component_id="w",url="u"}', values: '0x60'}
      - {series: 'prometheus_remote_storage_samples_failed_total{job="divvy",instance="a",component_id="w",url="u"}', values: '3x60'}
      - {series: 'prometheus_remote_storage_histograms_failed_total{job="divvy",instance="a",component_id="w",url="u"}', values: '0x60'}
      - {series: 'prometheus_remote_storage_samples_dropped_total{job="divvy",instance="a",component_id="w",url="u",reason="full"}', values: '5x60'}
      - {series: 'prometheus_remote_storage_samples_dropped_total{job="divvy",instance="a",component_id="w",url="u",reason="too_old"}', values: '0x60'}
      - {series: 'divvy_remote_log_dropped_samples_total{job="divvy",instance="a",component_id="w",url="u"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 1h}
      - {expr: 'round(divvy:slots_served:rate15m / divvy:slots_shared:max, 0.01)', eval_time: 40m, exp_samples: [{labels: '{job="divvy",component_id="s"}', value: 1}]}

  - name: two clusters in one namespace under one job, told apart by their names
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",instance="a",cluster_name="x",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",instance="a",cluster_name="x",state="participant"}', values: '2x60'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",instance="a",cluster_name="x",sha256="f00"}', values: '1x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{cluster="k",namespace="n",job="divvy",instance="a",component_id="s"}', values: '4x60'}
      - {series: 'divvy_scrape_slots_served_total{cluster="k",namespace="n",job="divvy",instance="a",component_id="s"}', values: '0+120x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",instance="b",cluster_name="x",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",instance="b",cluster_name="x",state="participant"}', values: '2x60'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",instance="b",cluster_name="x",sha256="f00"}', values: '1x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{cluster="k",namespace="n",job="divvy",instance="b",component_id="s"}', values: '4x60'}
      - {series: 'divvy_scrape_slots_served_total{cluster="k",namespace="n",job="divvy",instance="b",component_id="s"}', values: '0+120x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",instance="c",cluster_name="y",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",instance="c",cluster_name="y",state="participant"}', values: '3x60'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",instance="c",cluster_name="y",sha256="ba5"}', values: '1x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{cluster="k",namespace="n",job="divvy",instance="c",component_id="s"}', values: '6x60'}
      - {series: 'divvy_scrape_slots_served_total{cluster="k",namespace="n",job="divvy",instance="c",component_id="s"}', values: '0+120x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",instance="d",cluster_name="y",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",instance="d",cluster_name="y",state="participant"}', values: '3x60'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",instance="d",cluster_name="y",sha256="ba5"}', values: '1x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{cluster="k",namespace="n",job="divvy",instance="d",component_id="s"}', values: '6x60'}
      - {series: 'divvy_scrape_slots_served_total{cluster="k",namespace="n",job="divvy",instance="d",component_id="s"}', values: '0+120x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",instance="e",cluster_name="y",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",instance="e",cluster_name="y",state="participant"}', values: '3x60'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",instance="e",cluster_name="y",sha256="ba5"}', values: '1x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{cluster="k",namespace="n",job="divvy",instance="e",component_id="s"}', values: '6x60'}
      - {series: 'divvy_scrape_slots_served_total{cluster="k",namespace="n",job="divvy",instance="e",component_id="s"}', values: '0+120x60'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 1h}
      - expr: 'divvy:slots_shared:max'
        eval_time: 1h
        exp_samples:
          - {labels: 'divvy:slots_shared:max{cluster="k",namespace="n",job="divvy",cluster_name="x",component_id="s"}', value: 4}
          - {labels: 'divvy:slots_shared:max{cluster="k",namespace="n",job="divvy",cluster_name="y",component_id="s"}', value: 6}

  - name: nodes without clustering may differ in everything
    interval: 1m
    input_series:
      - {series: 'divvy_config_hash{job="divvy",instance="a",sha256="f00"}', values: '1x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="a",component_id="s"}', values: '0x60'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="a",component_id="s"}', values: '0+240x60'}
      - {series: 'divvy_config_hash{job="divvy",instance="b",sha256="ba5"}', values: '1x60'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="b",component_id="s"}', values: '0x60'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="b",component_id="s"}', values: '0+240x60'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 1h}

  # Faults: the alert is inactive at first, then fires, and resolves after the fix.

  - name: one node of three counts two, named, in Kubernetes
    interval: 1m
    input_series:
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="a",state="participant"}', values: '3x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="b",state="participant"}', values: '3x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="c",state="participant"}', values: '3x10 2x20 3x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNotConverging",alertstate="firing",cluster="k",namespace="n",job="divvy",cluster_name="x",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: the same without a name, outside Kubernetes
    interval: 1m
    input_series:
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '3x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '3x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="c",state="participant"}', values: '3x10 2x20 3x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNotConverging",alertstate="firing",job="divvy",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: as many peers, but not the same ones
    interval: 1m
    input_series:
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '3x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '3x60'}
      - {series: 'divvy_cluster_unconverged_seconds{job="divvy",instance="a"}', values: '0x10 0+60x20 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 28m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNotConverging",alertstate="firing",job="divvy",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a split brain, named, in Kubernetes
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="a",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="b",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="c",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="d",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="a",state="participant"}', values: '4x10 2x20 4x30'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="b",state="participant"}', values: '4x10 2x20 4x30'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="c",state="participant"}', values: '4x10 2x20 4x30'}
      - {series: 'cluster_node_peers{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="d",state="participant"}', values: '4x10 2x20 4x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 28m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNodeCountMismatch",alertstate="firing",cluster="k",namespace="n",job="divvy",cluster_name="x",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a split brain without a name, outside Kubernetes
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{job="divvy",instance="a",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{job="divvy",instance="b",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{job="divvy",instance="c",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{job="divvy",instance="d",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '4x10 2x20 4x30'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '4x10 2x20 4x30'}
      - {series: 'cluster_node_peers{job="divvy",instance="c",state="participant"}', values: '4x10 2x20 4x30'}
      - {series: 'cluster_node_peers{job="divvy",instance="d",state="participant"}', values: '4x10 2x20 4x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 28m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNodeCountMismatch",alertstate="firing",job="divvy",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a node that is not monitored
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{job="divvy",instance="a",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{job="divvy",instance="b",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '3x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '3x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 16m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNodeCountMismatch",alertstate="firing",job="divvy",severity="critical"}', value: 1}

  - name: a node with unhealthy gossip
    interval: 1m
    input_series:
      - {series: 'cluster_node_gossip_health_score{job="divvy",instance="a"}', values: '0x10 3x20 0x30'}
      - {series: 'cluster_node_gossip_health_score{job="divvy",instance="b"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNodeUnhealthy",alertstate="firing",job="divvy",instance="a",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a name that is taken, tried each second
    interval: 1m
    input_series:
      - {series: 'cluster_node_gossip_received_events_total{job="divvy",instance="a",event="node_conflict"}', values: '0x10 60+60x20 1260x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNodeNameConflict",alertstate="firing",job="divvy",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: a node that is stuck leaving
    interval: 1m
    input_series:
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '2x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="terminating"}', values: '0x10 1x25 0x25'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '2x60'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="terminating"}', values: '0x10 1x25 0x25'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNodeStuckTerminating",alertstate="firing",job="divvy",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: a configuration that did not reach a node, named, in Kubernetes
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="a",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="b",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="c",state="participant"}', values: '1x60'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="a",sha256="f00"}', values: '1x10 stale'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="b",sha256="f00"}', values: '1x10 stale'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="c",sha256="f00"}', values: '1x35 stale'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="a",sha256="ba5"}', values: '_x11 1x50'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="b",sha256="ba5"}', values: '_x11 1x50'}
      - {series: 'divvy_config_hash{cluster="k",namespace="n",job="divvy",cluster_name="x",instance="c",sha256="ba5"}', values: '_x36 1x25'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 25m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterConfigurationDrift",alertstate="firing",cluster="k",namespace="n",job="divvy",cluster_name="x",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: the same without a name, outside Kubernetes
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{job="divvy",instance="a",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{job="divvy",instance="b",state="participant"}', values: '1x60'}
      - {series: 'cluster_node_info{job="divvy",instance="c",state="participant"}', values: '1x60'}
      - {series: 'divvy_config_hash{job="divvy",instance="a",sha256="f00"}', values: '1x10 stale'}
      - {series: 'divvy_config_hash{job="divvy",instance="b",sha256="f00"}', values: '1x10 stale'}
      - {series: 'divvy_config_hash{job="divvy",instance="c",sha256="f00"}', values: '1x35 stale'}
      - {series: 'divvy_config_hash{job="divvy",instance="a",sha256="ba5"}', values: '_x11 1x50'}
      - {series: 'divvy_config_hash{job="divvy",instance="b",sha256="ba5"}', values: '_x11 1x50'}
      - {series: 'divvy_config_hash{job="divvy",instance="c",sha256="ba5"}', values: '_x36 1x25'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 25m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterConfigurationDrift",alertstate="firing",job="divvy",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: too few nodes
    interval: 1m
    input_series:
      - {series: 'cluster_ready_for_traffic{job="divvy",instance="a"}', values: '1x10 0x20 1x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterTooSmall",alertstate="firing",job="divvy",instance="a",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: agents are no cluster, and one of them goes down
    interval: 1m
    input_series:
      - {series: 'up{job="divvy-agent",divvy_role="agent",instance="a"}', values: '1x20 0x10 1x20'}
      - {series: 'cluster_node_peers{job="divvy-agent",divvy_role="agent",instance="a",state="participant"}', values: '1x50'}
      - {series: 'cluster_node_info{job="divvy-agent",divvy_role="agent",instance="a"}', values: '1x50'}
      - {series: 'cluster_node_info{job="divvy-agent",divvy_role="agent",instance="b"}', values: '1x50'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyAgentDown",alertstate="firing",job="divvy-agent",divvy_role="agent",instance="a",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: the pods that scrape the agents are removed while one agent restarts
    interval: 1m
    input_series:
      - {series: 'up{job="divvy-agent",divvy_role="agent",instance="a"}', values: '1x19 0 0'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 25m}

  - name: a node that finds no peers
    interval: 1m
    input_series:
      - {series: 'divvy_cluster_peers_missing{job="divvy",instance="a"}', values: '0x10 1x20 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterPeersMissing",alertstate="firing",job="divvy",instance="a",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: one clock of three that is late, and no other one is blamed
    interval: 1m
    input_series:
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="a",peer="b"}', values: '-0.2x60'}
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="c",peer="b"}', values: '-0.2x60'}
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="b",peer="a"}', values: '0.2x60'}
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="b",peer="c"}', values: '0.2x60'}
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="a",peer="c"}', values: '0.001x60'}
      - {series: 'divvy_cluster_clock_skew_seconds{job="divvy",instance="c",peer="a"}', values: '-0.001x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClockSkew",alertstate="firing",job="divvy",peer="b",severity="warning"}', value: 1}

  - name: targets without an owner
    interval: 1m
    input_series:
      - {series: 'divvy_fleet_targets_unowned{job="divvy",instance="a",component_id="s"}', values: '0x10 7x20 0x30'}
      - {series: 'divvy_fleet_targets_unowned{job="divvy",instance="b",component_id="s"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyTargetsUnowned",alertstate="firing",job="divvy",component_id="s",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: targets with several owners
    interval: 1m
    input_series:
      - {series: 'divvy_fleet_targets_multiple{job="divvy",instance="a",component_id="s"}', values: '0x10 7x20 0x30'}
      - {series: 'divvy_fleet_targets_multiple{job="divvy",instance="b",component_id="s"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyTargetsMultiplyOwned",alertstate="firing",job="divvy",component_id="s",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a node that discovers different targets
    interval: 1m
    input_series:
      - {series: 'divvy_fleet_nodes_disagreeing{job="divvy",instance="a",component_id="s"}', values: '0x10 1x20 0x30'}
      - {series: 'divvy_fleet_nodes_disagreeing{job="divvy",instance="b",component_id="s"}', values: '0x10 1x20 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyNodesDisagree",alertstate="firing",job="divvy",component_id="s",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a node that does not respond to its peers
    interval: 1m
    input_series:
      - {series: 'divvy_fleet_silent_nodes{job="divvy",instance="a"}', values: '0x10 1x20 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyNodesSilent",alertstate="firing",job="divvy",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a node that keeps missing slots
    interval: 1m
    input_series:
      - {series: 'divvy_scrape_slots_missed_total{job="divvy",instance="a",component_path="/",component_id="s"}', values: '0x10 2+2x20 42x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvySlotsMissed",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="s",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: slots that are neither served nor counted as missed
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{job="divvy",instance="a",state="participant"}', values: '1x90'}
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="a",component_path="/",component_id="s"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="a",component_path="/",component_id="s"}', values: '0+60x20 1200+30x30 2130+60x40'}
      - {series: 'cluster_node_info{job="divvy",instance="b",state="participant"}', values: '1x90'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="b",component_path="/",component_id="s"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="b",component_path="/",component_id="s"}', values: '0+60x90'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 45m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvySlotsUnserved",alertstate="firing",job="divvy",component_path="/",component_id="s",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 85m}

  - name: slots that two nodes serve
    interval: 1m
    input_series:
      - {series: 'cluster_node_info{job="divvy",instance="a",state="participant"}', values: '1x90'}
      - {series: 'cluster_node_peers{job="divvy",instance="a",state="participant"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="a",component_path="/",component_id="s"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="a",component_path="/",component_id="s"}', values: '0+60x20 1200+90x30 3930+60x40'}
      - {series: 'cluster_node_info{job="divvy",instance="b",state="participant"}', values: '1x90'}
      - {series: 'cluster_node_peers{job="divvy",instance="b",state="participant"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_shared_per_second{job="divvy",instance="b",component_path="/",component_id="s"}', values: '2x90'}
      - {series: 'divvy_scrape_slots_served_total{job="divvy",instance="b",component_path="/",component_id="s"}', values: '0+60x90'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 45m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvySlotsDoubled",alertstate="firing",job="divvy",component_path="/",component_id="s",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 85m}

  - name: a receiver that is down, and then accepts the backlog
    interval: 1m
    input_series:
      - {series: 'divvy_remote_backlog_seconds{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x10 60+60x30 1700-200x8 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyBacklogGrowing",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 56m}

  - name: failing series wait in the side queue while all others are current
    interval: 1m
    input_series:
      - {series: 'divvy_remote_backlog_seconds{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x10 60+60x30 0x20'}
      - {series: 'divvy_remote_apart_samples{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x10 50+50x30 0x20'}
      - {series: 'prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0+60x62'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvySeriesRejected",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: a target does not fit into the memory for half an hour
    interval: 1m
    input_series:
      - {series: 'divvy_memory_rejections_total{job="divvy",instance="a",component_path="/",component_id="s",kind="scrape"}', values: '_x10 1+1x30 31x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyMemoryExhausted",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="s",kind="scrape",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m}

  - name: a receiver goes down while failing series wait
    interval: 1m
    input_series:
      - {series: 'divvy_remote_backlog_seconds{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0+60x60'}
      - {series: 'divvy_remote_apart_samples{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '50x60'}
      - {series: 'prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0+60x20 1200x39'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 18m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvySeriesRejected",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r",severity="warning"}', value: 1}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 40m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyBacklogGrowing",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r",severity="warning"}', value: 1}

  - name: the backlog of one queue grows while current samples arrive, and no series fails
    interval: 1m
    input_series:
      - {series: 'divvy_remote_backlog_seconds{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0+60x30'}
      - {series: 'divvy_remote_apart_samples{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x30'}
      - {series: 'prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0+60x30'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyBacklogGrowing",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r",severity="warning"}', value: 1}

  - name: a receiver of logs that is down, and then accepts the backlog
    interval: 1m
    input_series:
      - {series: 'divvy_loki_write_backlog_seconds{job="divvy",instance="a",component_path="/",component_id="w",endpoint="u",name="r"}', values: '0x10 60+60x30 1700-200x8 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyLogsBehind",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",endpoint="u",name="r",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 56m}

  - name: lines that the receiver rejects
    interval: 1m
    input_series:
      - {series: 'loki_write_dropped_entries_total{job="divvy",instance="a",component_path="/",component_id="w",host="u",tenant="",reason="ingester_error"}', values: '0x10 60+60x20 1260x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyLogLinesDropped",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",host="u",reason="ingester_error",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m}

  - name: a series limit, at which each request counts one rejected sample
    interval: 1m
    input_series:
      - {series: 'prometheus_remote_storage_samples_failed_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x10 1+1x20 21x30'}
      - {series: 'prometheus_remote_storage_histograms_failed_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x60'}
      - {series: 'divvy_remote_log_dropped_samples_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x60'}
      - {series: 'prometheus_remote_storage_samples_dropped_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r",reason="full"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyDataDropped",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: samples dropped from a full queue
    interval: 1m
    input_series:
      - {series: 'prometheus_remote_storage_samples_failed_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x60'}
      - {series: 'prometheus_remote_storage_histograms_failed_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x60'}
      - {series: 'divvy_remote_log_dropped_samples_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r"}', values: '0x10 60+60x20 1260x30'}
      - {series: 'prometheus_remote_storage_samples_dropped_total{job="divvy",instance="a",component_path="/",component_id="w",url="u",remote_name="r",reason="full"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyDataDropped",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: a disk that is full
    interval: 1m
    input_series:
      - {series: 'divvy_remote_log_degraded{job="divvy",instance="a",component_path="/",component_id="w",url="u"}', values: '0x10 1x20 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyDiskRefuses",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",url="u",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: a node with stale discovery
    interval: 1m
    input_series:
      - {series: 'divvy_cluster_node_fault{job="divvy",instance="a",reason="stale_discovery"}', values: '0x10 1x20 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 19m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyClusterNodeFault",alertstate="firing",job="divvy",instance="a",reason="stale_discovery",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: an invalid configuration
    interval: 1m
    input_series:
      - {series: 'divvy_config_last_load_successful{job="divvy",instance="a"}', values: '1x10 0x20 1x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyConfigLoadFailed",alertstate="firing",job="divvy",instance="a",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: components that have ended, in two modules
    interval: 1m
    input_series:
      - {series: 'divvy_component_controller_running_components{job="divvy",instance="a",controller_path="/",controller_id="",health_type="healthy"}', values: '9x60'}
      - {series: 'divvy_component_controller_running_components{job="divvy",instance="a",controller_path="/",controller_id="",health_type="exited"}', values: '0x10 1x30 0x20'}
      - {series: 'divvy_component_controller_running_components{job="divvy",instance="a",controller_path="/m",controller_id="",health_type="unhealthy"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyComponentUnhealthy",alertstate="firing",job="divvy",instance="a",controller_path="/",health_type="exited",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45m}

  - name: a backlog of OTLP
    interval: 1m
    input_series:
      - {series: 'divvy_otel_backlog_seconds{job="divvy",instance="a",component_path="/",component_id="w"}', values: '0x10 60+60x30 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyOTLPBehind",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m}

  - name: OTLP that the receiver rejects
    interval: 1m
    input_series:
      - {series: 'divvy_otel_rejected_items_total{job="divvy",instance="a",component_path="/",component_id="w"}', values: '0x10 60+60x20 1260x30'}
      - {series: 'divvy_otel_log_dropped_items_total{job="divvy",instance="a",component_path="/",component_id="w"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyOTLPDropped",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m}

  - name: a backlog of profiles
    interval: 1m
    input_series:
      - {series: 'divvy_pyroscope_write_backlog_seconds{job="divvy",instance="a",component_path="/",component_id="w",endpoint="u"}', values: '0x10 60+60x30 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyProfilesBehind",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",endpoint="u",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m}

  - name: profiles that the server rejects
    interval: 1m
    input_series:
      - {series: 'pyroscope_write_dropped_profiles_total{job="divvy",instance="a",component_path="/",component_id="w",endpoint="u"}', values: '0x10 60+60x20 1260x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyProfilesDropped",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",endpoint="u",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m}

  - name: data that fails before the queues
    interval: 1m
    input_series:
      - {series: 'divvy_component_data_faults{job="divvy",instance="a",component_path="/",component_id="w",kind="fails"}', values: '_x10 1x20 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyDataFails",alertstate="firing",job="divvy",instance="a",component_path="/",component_id="w",kind="fails",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 50m}
    alert_rule_test:
      - alertname: DivvyDataFails
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: divvy, instance: a, component_path: /, component_id: w, kind: fails, severity: warning}
            exp_annotations:
              summary: 'Data fails in w on a: fails.'
              description: Data is unreadable, rejected, dropped or not processed before it reaches a queue. The page of the component has the last error.
              runbook_url: http://a:12345/docs/runbooks#divvydatafails

  - name: a single loss, and a note
    interval: 1m
    input_series:
      - {series: 'divvy_component_data_faults{job="divvy",instance="a",component_id="w",kind="storage-damaged"}', values: '_x10 1 1 stale'}
      - {series: 'divvy_component_data_faults{job="divvy",instance="a",component_id="m",kind="input-invalid"}', values: '1x50'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyDataLost",alertstate="firing",job="divvy",instance="a",component_id="w",kind="storage-damaged",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: an invalid monitor fires once for all nodes
    interval: 1m
    input_series:
      - {series: 'divvy_operator_invalid_object_info{instance="a",component_id="m",namespace="divvy",exported_namespace="shop",name="cart",reason="no port"}', values: '1x20 stale'}
      - {series: 'divvy_operator_invalid_object_info{instance="b",component_id="m",namespace="divvy",exported_namespace="shop",name="cart",reason="no port"}', values: '1x20 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 18m
        exp_samples:
          - {labels: 'ALERTS{alertname="DivvyMonitorInvalid",alertstate="firing",component_id="m",namespace="divvy",exported_namespace="shop",name="cart",reason="no port",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m}
    alert_rule_test:
      - alertname: DivvyMonitorInvalid
        eval_time: 18m
        exp_alerts:
          - exp_labels: {component_id: m, namespace: divvy, exported_namespace: shop, name: cart, reason: no port, severity: warning}
            exp_annotations:
              summary: m ignores shop/cart.
              description: no port
              runbook_url: http://localhost:12345/docs/runbooks#divvymonitorinvalid
