# Tests for divvy test. The at sign stands for the prefix of the labels of discovery.kubernetes.
tests:
  - name: annotations select the endpoint
    component: discovery.relabel.annotated_services
    input: |
      {__address__="10.0.0.1:80", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="90", @endpointslice_port="80", @pod_label_example_org_team="a"}
      {__address__="[fd00::2]:80", @service_annotation_prometheus_io_scrape="true", @endpointslice_port="80", @endpointslice_address_target_kind="Pod", @endpointslice_address_target_name="web-0"}
      {__address__="[fd00::3]:80", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="90", @service_name="web"}
      {__address__="10.0.0.4:81", @service_annotation_prometheus_io_scrape="true", @pod_container_port_number="81"}
      {__address__="10.0.0.5:80", @endpointslice_port="80"}
    output: |
      {__address__="10.0.0.1:90", example_org_team="a"}
      {__address__="[fd00::2]:80", pod="web-0"}
      {__address__="[fd00::3]:90", service="web"}

  - name: the targets of other parts are dropped
    component: discovery.relabel.annotated_services
    input: |
      {__address__="10.0.0.1:80", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="80", @service_label_app_kubernetes_io_name="kube-state-metrics", @pod_name="a"}
      {__address__="10.0.0.2:80", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="80", @pod_label_app_kubernetes_io_name="prometheus-node-exporter", @pod_name="a"}
      {__address__="10.0.0.3:53", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="9153", @namespace="kube-system", @service_label_k8s_app="kube-dns"}
      {__address__="10.0.0.4:80", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="80", @namespace="kube-system", @pod_label_component="etcd"}
      {__address__="10.0.0.5:80", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="80", @namespace="shop", @pod_label_component="etcd"}
      {__address__="10.0.0.6:80", @service_annotation_prometheus_io_scrape="true", @service_annotation_prometheus_io_port="80", @service_label_app_kubernetes_io_name="node-exporter"}
    output: |
      {__address__="10.0.0.5:80", namespace="shop"}
      {__address__="10.0.0.6:80"}

  - name: minimal keeps the metrics of standard queries, of the mixin and of addToMinimal
    component: prometheus.relabel.minimal
    input: |
      apiserver_request_duration_seconds_bucket 1
      divvy_build_info 1
      kube_job_failed 1
      node_zfs_arc_size 1
      up 1
    output: |
      divvy_build_info 1
      kube_job_failed 1
      node_zfs_arc_size 1
      up 1

  - name: the connections of the host are counted once
    component: prometheus.relabel.host_network
    input: |
      node_lnstat_entries_total{subsystem="arp_cache", cpu="0"} 3
      node_lnstat_entries_total{subsystem="nf_conntrack", cpu="0"} 7
      node_lnstat_entries_total{subsystem="nf_conntrack", cpu="1"} 7
    output: |
      node_nf_conntrack_entries 7
