tests:
  - name: profiles of tests are dropped
    component: pyroscope.relabel.tidy
    input: |
      {service_name="test-cart"}
      {service_name="cart", app_name="cart"}
    output: |
      {service_name="cart"}
