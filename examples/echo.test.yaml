tests:
  - name: only a few metrics are printed
    component: prometheus.relabel.few
    input: |
      up 1
      go_goroutines 12
      go_threads 7
    output: |
      up 1
