tests:
  - name: debug lines are dropped
    component: loki.process.app
    labels: {job: shop}
    input: |
      {"level":"debug","msg":"hit","ts":"2026-01-02T03:04:04Z"}
      {"level":"info","msg":"paid","ts":"2026-01-02T03:04:05Z"}
    output: |
      2026-01-02T03:04:05Z {job="shop", level="info"} paid
  - name: a plain line is kept
    component: loki.process.app
    labels: {job: shop}
    input: |
      panic: out of stock
    output: |
      {job="shop"} panic: out of stock
      error in stage 1 (json), 1x: the text is not a JSON object
      error in stage 3 (timestamp), 1x: no earlier stage has extracted the value "ts"
  - name: health checks and email addresses do not reach the exporter
    component: otelcol.processor.filter.noise
    until: otelcol.exporter.otlphttp.default
    input: |
      {"resourceSpans": [{"scopeSpans": [{"spans": [
        {"name": "GET /healthz"},
        {"name": "GET /orders/17", "attributes": [
          {"key": "user.email", "value": {"stringValue": "user@example.com"}},
          {"key": "http.response.status_code", "value": {"intValue": "200"}}
        ]}
      ]}]}]}
    output: |
      span name="GET /orders/{id}" attributes.http.response.status_code=200
