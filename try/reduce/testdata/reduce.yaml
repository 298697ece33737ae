# Written by divvy fleet volume --rules, which replaces this file.
metrics:
  reduce:
    drop:
      - http\.unused
      - unused
    rules:
      - source_labels: [__name__, le]
        regex: h_bucket;(0\.1)
        action: drop
    aggregations:
      - interval: 15s
        rules:
          - match: c_total
            without: [instance, code]
      - interval: 1m
        rules:
          - match: g
            without: [instance, path]
            function: max
