tests:
  - name: series get the label of their team
    component: team_scrape.shop/prometheus.relabel.team
    input: |
      orders_total{status="paid"} 17
    output: |
      orders_total{status="paid",team="shop"} 17
