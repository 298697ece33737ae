# Tests for divvy test.
tests:
  - name: the sender's attribute takes precedence
    component: otelcol.processor.transform.external_labels
    until: otelcol.exporter.otlphttp.default
    input: |
      {"resourceSpans": [{
        "resource": {"attributes": [{"key": "team", "value": {"stringValue": "own"}}]},
        "scopeSpans": [{"spans": [{"name": "GET"}]}]
      }]}
    output: |
      span name="GET" resource.attributes.cluster="eu\"1" resource.attributes.team="own"
