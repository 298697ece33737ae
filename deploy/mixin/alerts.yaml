# Alerts about divvy. Also load rules.yaml: some alerts use its recording rules.
#
# Nodes of one cluster are those with the same cluster, namespace, job and
# cluster_name; labels that do not exist count as empty. So the same alerts are
# right in Kubernetes and elsewhere, with and without --cluster.name, provided
# that all nodes of a cluster are scraped under one job.
#
# alerts_test.yaml tests each of them both ways. Every node serves the runbooks; docs/runbooks.md
# explains how to change the address of the links.
groups:
  # Cluster membership, and whether the nodes agree on it.
  - name: divvy-cluster
    rules:
      - alert: DivvyClusterNotConverging
        expr: |
          max by (cluster, namespace, job, cluster_name) (divvy:node_peers:sum)
          != min by (cluster, namespace, job, cluster_name) (divvy:node_peers:sum)
          or max by (cluster, namespace, job, cluster_name) (divvy_cluster_unconverged_seconds) > 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Nodes do not agree on cluster membership ({{ $labels.job }}{{ with $labels.cluster_name }}, cluster {{ . }}{{ end }}).'
          description: 'Some nodes count a different number of peers, or have had a different view for over a minute. Targets may be scraped by two nodes, or by none.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyclusternotconverging'

      - alert: DivvyClusterNodeCountMismatch
        expr: |
          max by (cluster, namespace, job, cluster_name) (divvy:node_peers:sum)
          != count by (cluster, namespace, job, cluster_name) (divvy:node)
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: 'The cluster size differs from the number of monitored nodes ({{ $labels.job }}{{ with $labels.cluster_name }}, cluster {{ . }}{{ end }}).'
          description: 'A node counts {{ $value }} members, but a different number is monitored. If it counts fewer, the cluster has split and each part scrapes the targets. If it counts more, a node is not monitored.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyclusternodecountmismatch'

      - alert: DivvyClusterNodeUnhealthy
        expr: cluster_node_gossip_health_score > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The gossip of {{ $labels.instance }} is slow to respond.'
          description: 'Its health score is {{ $value }}; 0 is healthy. The node is short of CPU, or packets between it and the others are lost. Its peers may declare it dead.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyclusternodeunhealthy'

      - alert: DivvyClusterNodeNameConflict
        expr: |
          sum by (cluster, namespace, job, cluster_name) (
              increase(cluster_node_gossip_received_events_total{event="node_conflict"}[5m])
          ) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: 'Two nodes have the same name ({{ $labels.job }}{{ with $labels.cluster_name }}, cluster {{ . }}{{ end }}).'
          description: 'The later one serves nothing until its name is free. Every node needs a name of its own: --cluster.node-name.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyclusternodenameconflict'

      - alert: DivvyClusterNodeStuckTerminating
        expr: max by (cluster, namespace, job, cluster_name) (cluster_node_peers{state="terminating"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'A node has been leaving for 15 minutes ({{ $labels.job }}{{ with $labels.cluster_name }}, cluster {{ . }}{{ end }}).'
          description: 'Leaving takes seconds, and draining the queues at most --feature.component-shutdown-deadline. The process hangs, or nodes join and leave continuously.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyclusternodestuckterminating'

      - alert: DivvyClusterConfigurationDrift
        expr: |
          count by (cluster, namespace, job, cluster_name) (
            count by (cluster, namespace, job, cluster_name, sha256) (
                divvy_config_hash
              * on (cluster, namespace, job, instance) group_left (cluster_name)
                divvy:node
            )
          ) > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Nodes of one cluster run different configurations ({{ $labels.job }}{{ with $labels.cluster_name }}, cluster {{ . }}{{ end }}).'
          description: 'There are {{ $value }} configurations. Nodes whose targets differ do not share them: some are scraped twice, some not at all.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyclusterconfigurationdrift'

      - alert: DivvyClusterTooSmall
        expr: cluster_ready_for_traffic == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} serves no shared targets: there are too few nodes.'
          description: 'The cluster has fewer participants than --cluster.wait-for-size requires, so no node scrapes shared targets.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyclustertoosmall'

      - alert: DivvyClusterPeersMissing
        expr: divvy_cluster_peers_missing == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} expects peers and finds none.'
          description: 'It runs alone and scrapes all targets, as other nodes may do too. Its join addresses do not resolve, or no peer responds there.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyclusterpeersmissing'

      - alert: DivvyAgentDown
        # The last sample of a removed Deployment would otherwise count for five minutes.
        expr: up{divvy_role="agent"} == 0 and present_over_time(up{divvy_role="agent"}[3m])
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The agent on {{ $labels.instance }} is down.'
          description: 'The metrics and logs of this host are not collected.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyagentdown'

      - alert: DivvyClusterNodeFault
        expr: divvy_cluster_node_fault == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot do its share of the work: {{ $labels.reason }}.'
          description: 'Most of its peers do not have this fault. They do its work if divvy_cluster_standing_aside is 1.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyclusternodefault'

      - alert: DivvyClockSkew
        expr: min by (cluster, namespace, job, cluster_name, peer) (abs(divvy_cluster_clock_skew_seconds)) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The clock of {{ $labels.peer }} is off.'
          description: 'It differs by {{ $value | humanizeDuration }} from the clock of every other node. Above a second the node serves nothing.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyclockskew'

  # Whether every target is scraped once at each of its slots.
  - name: divvy-coverage
    rules:
      - alert: DivvyTargetsUnowned
        expr: max by (cluster, namespace, job, component_id) (divvy_fleet_targets_unowned) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} targets of {{ $labels.component_id }} are not scraped.'
          description: 'Nodes discover different targets, and the owners of these targets have not discovered them. divvy fleet coverage names them and the label that differs.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvytargetsunowned'

      - alert: DivvyTargetsMultiplyOwned
        expr: max by (cluster, namespace, job, component_id) (divvy_fleet_targets_multiple) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} targets of {{ $labels.component_id }} are scraped by several nodes.'
          description: 'Nodes disagree about their owners, usually because a URL parameter differs between the nodes. divvy fleet coverage names the targets and the cause.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvytargetsmultiplyowned'

      - alert: DivvyNodesDisagree
        expr: max by (cluster, namespace, job, component_id) (divvy_fleet_nodes_disagreeing) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} nodes discover different targets for {{ $labels.component_id }} than the majority.'
          description: 'While their discovery results differ, targets may be scraped twice or not at all.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvynodesdisagree'

      - alert: DivvyNodesSilent
        expr: max by (cluster, namespace, job) (divvy_fleet_silent_nodes) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} nodes do not respond to their peers ({{ $labels.job }}).'
          description: 'They are cluster members but do not report their status in time, so it is unknown whether their targets are scraped.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvynodessilent'

      - alert: DivvySlotsMissed
        expr: |
          sum by (cluster, namespace, job, instance, component_path, component_id) (
              increase(divvy_scrape_slots_missed_total[5m])
          ) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} misses slots of {{ $labels.component_id }}.'
          description: 'It missed {{ $value | humanize }} slots in five minutes, and has done so for ten. A crash misses slots only once, so the cause is a different one.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyslotsmissed'

      - alert: DivvySlotsUnserved
        expr: divvy:slots_served:rate15m / divvy:slots_shared:max < 0.9
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value | humanizePercentage }} of the slots of {{ $labels.component_id }} are served.'
          description: 'The nodes together serve fewer slots than their targets have. Some targets are not scraped.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyslotsunserved'

      - alert: DivvySlotsDoubled
        expr: divvy:slots_served:rate15m / divvy:slots_shared:max > 1.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the slots of {{ $labels.component_id }} are served.'
          description: 'The nodes together serve more slots than their targets have. Some targets are scraped by several nodes.'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvyslotsdoubled'

  # Whether collected data is delivered.
  - name: divvy-delivery
    rules:
      # The age of the backlog includes the side queues of failing series. While the
      # receiver accepts current samples of the other series, DivvySeriesRejected applies.
      - alert: DivvyBacklogGrowing
        expr: |
          divvy_remote_backlog_seconds > 300
          and deriv(divvy_remote_backlog_seconds[15m]) > 0
          unless (
            divvy_remote_apart_samples > 0
            and time() - prometheus_remote_storage_queue_highest_sent_timestamp_seconds < 300
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is behind in sending to {{ $labels.url }}, and falls further behind.'
          description: 'The oldest sample that was not delivered is {{ $value | humanizeDuration }} old. Nothing is lost while the queue has room.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvybackloggrowing'

      # Rejected samples, as at a series limit, do not wait. They cause DivvyDataDropped.
      - alert: DivvySeriesRejected
        expr: |
          divvy_remote_backlog_seconds > 300
          and divvy_remote_apart_samples > 0
          and time() - prometheus_remote_storage_queue_highest_sent_timestamp_seconds < 300
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.url }} keeps failing for some series of {{ $labels.instance }}.'
          description: 'Their samples wait in a side queue, and the oldest undelivered sample is {{ $value | humanizeDuration }} old. The receiver accepts current samples of other series.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyseriesrejected'

      - alert: DivvyMemoryExhausted
        expr: |
          increase(divvy_memory_rejections_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.component_id }} on {{ $labels.instance }} rejects data for lack of memory.'
          description: '{{ $value | humanize }} rejections of the kind {{ $labels.kind }} in five minutes.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvymemoryexhausted'

      - alert: DivvyDataDropped
        expr: |
          (
            sum by (cluster, namespace, job, instance, component_path, component_id, url) (
                rate(prometheus_remote_storage_samples_failed_total[5m])
              + rate(prometheus_remote_storage_histograms_failed_total[5m])
              + rate(divvy_remote_log_dropped_samples_total[5m])
            )
            + sum by (cluster, namespace, job, instance, component_path, component_id, url) (
                rate(prometheus_remote_storage_samples_dropped_total[5m])
            )
          ) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} loses samples for {{ $labels.url }}.'
          description: 'At least {{ $value | humanize }} samples a second are permanently lost: beyond a series limit, invalid, too old, or dropped from a full queue.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvydatadropped'

      - alert: DivvyLogsBehind
        expr: |
          divvy_loki_write_backlog_seconds > 300
          and deriv(divvy_loki_write_backlog_seconds[15m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is behind in sending logs to {{ $labels.endpoint }}, and falls further behind.'
          description: 'The oldest line that was not delivered is {{ $value | humanizeDuration }} old. Nothing is lost while the queue has room.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvylogsbehind'

      - alert: DivvyLogLinesDropped
        expr: |
          sum by (cluster, namespace, job, instance, component_path, component_id, host, reason) (
            rate(loki_write_dropped_entries_total[5m])
          ) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} loses log lines for {{ $labels.host }}: {{ $labels.reason }}.'
          description: '{{ $value | humanize }} lines a second are permanently lost.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyloglinesdropped'

      - alert: DivvyOTLPBehind
        expr: |
          divvy_otel_backlog_seconds > 300
          and deriv(divvy_otel_backlog_seconds[15m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.component_id }} on {{ $labels.instance }} is behind in sending OTLP, and falls further behind.'
          description: 'The oldest undelivered request is {{ $value | humanizeDuration }} old. Nothing is lost while the queue has room.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyotlpbehind'

      - alert: DivvyOTLPDropped
        expr: |
          rate(divvy_otel_rejected_items_total[5m]) + rate(divvy_otel_log_dropped_items_total[5m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.component_id }} on {{ $labels.instance }} loses OTLP data.'
          description: '{{ $value | humanize }} items a second are rejected by the receiver, or do not fit into the queue.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyotlpdropped'

      - alert: DivvyProfilesBehind
        expr: |
          divvy_pyroscope_write_backlog_seconds > 300
          and deriv(divvy_pyroscope_write_backlog_seconds[15m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is behind in sending profiles to {{ $labels.endpoint }}, and falls further behind.'
          description: 'The oldest undelivered profile is {{ $value | humanizeDuration }} old. Nothing is lost while the queue has room.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyprofilesbehind'

      - alert: DivvyProfilesDropped
        expr: |
          rate(pyroscope_write_dropped_profiles_total[5m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} loses profiles for {{ $labels.endpoint }}.'
          description: '{{ $value | humanize }} profiles a second are rejected by the server, or do not fit into the queue.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyprofilesdropped'

      - alert: DivvyDataFails
        expr: |
          divvy_component_data_faults{kind!~"input-invalid|input-lost|repeats-rejected|storage-damaged"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Data fails in {{ $labels.component_id }} on {{ $labels.instance }}: {{ $labels.kind }}.'
          description: 'Data is unreadable, rejected, dropped or not processed before it reaches a queue. The page of the component has the last error.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvydatafails'

      # A loss is exposed for two minutes, so the range makes a single one fire.
      - alert: DivvyDataLost
        expr: |
          max_over_time(divvy_component_data_faults{kind=~"input-lost|storage-damaged"}[15m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.component_id }} on {{ $labels.instance }} has lost data: {{ $labels.kind }}.'
          description: 'A queue on disk is damaged, or input has disappeared before it was read.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvydatalost'

      # A scraper that adds its own namespace label renames that of the object to exported_namespace.
      - alert: DivvyMonitorInvalid
        expr: |
          max by (cluster, namespace, job, component_path, component_id, exported_namespace, name, reason) (
            divvy_operator_invalid_object_info
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.component_id }} ignores {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.name }}.'
          description: '{{ $labels.reason }}'
          runbook_url: 'http://localhost:12345/docs/runbooks#divvymonitorinvalid'

      - alert: DivvyDiskRefuses
        expr: divvy_remote_log_degraded == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} cannot write its queue for {{ $labels.url }}.'
          description: 'The disk is full or read-only. Samples are kept in memory; when that is full, or if the process ends, they are lost.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvydiskrefuses'

  # Whether nodes run their configuration.
  - name: divvy-configuration
    rules:
      - alert: DivvyConfigLoadFailed
        expr: divvy_config_last_load_successful == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} rejected its configuration.'
          description: 'It keeps running the previous one. After a restart it would fail to start.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvyconfigloadfailed'

      - alert: DivvyComponentUnhealthy
        expr: |
          sum by (cluster, namespace, job, instance, controller_path, controller_id, health_type) (
              divvy_component_controller_running_components{health_type!="healthy"}
          ) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} components of {{ $labels.instance }} are {{ $labels.health_type }}.'
          description: 'They may not be processing data. The page of the node lists them with the reason.'
          runbook_url: 'http://{{ reReplaceAll "^[^:]+$" "$0:12345" $labels.instance }}/docs/runbooks#divvycomponentunhealthy'
