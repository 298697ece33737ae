tests:
  - name: metrics of the Go runtime are dropped
    component: prometheus.relabel.trim
    input: |
      go_memstats_heap_objects 4096
    output: ""
