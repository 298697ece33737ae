# Tests of host.alloy. `divvy doc test-changes` describes the format.
tests:
  - name: file systems in memory are dropped
    component: prometheus.relabel.host
    input: |
      node_filesystem_avail_bytes{fstype="ext4",mountpoint="/"} 4096
      node_filesystem_avail_bytes{fstype="tmpfs",mountpoint="/run"} 1024
    output: |
      node_filesystem_avail_bytes{fstype="ext4",mountpoint="/"} 4096

  - name: the level becomes a label
    component: loki.process.host
    labels: {job: host}
    input: |
      level=error msg="disk full"
      started
    output: |
      {job="host", level="error"} level=error msg="disk full"
      {job="host"} started
