# Recording rules for expressions that alerts and dashboards use more than once.
#
# Load this file beside alerts.yaml. The labels cluster and namespace are those
# that a monitoring system in Kubernetes adds; elsewhere they are missing, and
# every expression means the same without them. So does cluster_name, which is
# empty unless --cluster.name is set.
groups:
  - name: divvy-rules
    rules:
      # 1 for each node that takes part in a cluster, with the cluster's name:
      # metrics of components do not have it.
      - record: divvy:node
        expr: max by (cluster, namespace, job, instance, cluster_name) (cluster_node_info)

      # The cluster size according to each node, itself included.
      - record: divvy:node_peers:sum
        expr: sum by (cluster, namespace, job, instance, cluster_name) (cluster_node_peers{divvy_role!="agent"})

      # Slots per second that the nodes of a cluster have served together.
      - record: divvy:slots_served:rate15m
        expr: |
          sum by (cluster, namespace, job, cluster_name, component_path, component_id) (
              rate(divvy_scrape_slots_served_total[15m])
            * on (cluster, namespace, job, instance) group_left (cluster_name)
              divvy:node
          )

      # Shared slots per second. Every node reports the same value.
      - record: divvy:slots_shared:max
        expr: |
          max by (cluster, namespace, job, cluster_name, component_path, component_id) (
              divvy_scrape_slots_shared_per_second
            * on (cluster, namespace, job, instance) group_left (cluster_name)
              divvy:node
          ) > 0
