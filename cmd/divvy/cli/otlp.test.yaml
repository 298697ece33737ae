# Tests of otlp.alloy. `divvy doc test-changes` describes the format.
tests:
  - name: spans of health checks are dropped
    component: otelcol.processor.filter.probes
    input: |
      {"resourceSpans": [{"scopeSpans": [{"spans": [
        {"name": "GET", "attributes": [{"key": "url.path", "value": {"stringValue": "/healthz"}}]},
        {"name": "GET", "attributes": [{"key": "url.path", "value": {"stringValue": "/cart"}}]}
      ]}]}]}
    output: |
      span name="GET" attributes.url.path="/cart"
