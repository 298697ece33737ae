tests:
  - name: the parts of a long line are joined
    component: loki.process.pods
    labels: {pod: cart, filename: 0.log}
    input: |
      2026-01-02T03:04:05Z stdout P order
      2026-01-02T03:04:05Z stdout F s are paid
    output: |
      2026-01-02T03:04:05Z {pod="cart"} orders are paid
