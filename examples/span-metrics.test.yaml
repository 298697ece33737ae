tests:
  - name: the spans of all pods count in one series
    component: otelcol.connector.spanmetrics.calls
    until: prometheus.remote_write.out
    input: |
      {"resourceSpans": [{
        "resource": {"attributes": [
          {"key": "service.name", "value": {"stringValue": "shop"}},
          {"key": "service.instance.id", "value": {"stringValue": "shop-1"}}
        ]},
        "scopeSpans": [{"spans": [{"name": "pay", "startTimeUnixNano": "1000000000", "endTimeUnixNano": "1005000000"}]}]
      }, {
        "resource": {"attributes": [
          {"key": "service.name", "value": {"stringValue": "shop"}},
          {"key": "service.instance.id", "value": {"stringValue": "shop-2"}}
        ]},
        "scopeSpans": [{"spans": [{"name": "pay", "startTimeUnixNano": "1000000000", "endTimeUnixNano": "1250000000"}]}]
      }]}
    output: |
      traces_span_metrics_calls_total{instance="aggregated",job="shop",service_name="shop",span_kind="SPAN_KIND_UNSPECIFIED",span_name="pay",status_code="STATUS_CODE_UNSET"} 2
      traces_span_metrics_duration_milliseconds_bucket{instance="aggregated",job="shop",le="+Inf",service_name="shop",span_kind="SPAN_KIND_UNSPECIFIED",span_name="pay",status_code="STATUS_CODE_UNSET"} 2
      traces_span_metrics_duration_milliseconds_bucket{instance="aggregated",job="shop",le="10",service_name="shop",span_kind="SPAN_KIND_UNSPECIFIED",span_name="pay",status_code="STATUS_CODE_UNSET"} 1
      traces_span_metrics_duration_milliseconds_bucket{instance="aggregated",job="shop",le="100",service_name="shop",span_kind="SPAN_KIND_UNSPECIFIED",span_name="pay",status_code="STATUS_CODE_UNSET"} 1
      traces_span_metrics_duration_milliseconds_bucket{instance="aggregated",job="shop",le="1000",service_name="shop",span_kind="SPAN_KIND_UNSPECIFIED",span_name="pay",status_code="STATUS_CODE_UNSET"} 2
      traces_span_metrics_duration_milliseconds_count{instance="aggregated",job="shop",service_name="shop",span_kind="SPAN_KIND_UNSPECIFIED",span_name="pay",status_code="STATUS_CODE_UNSET"} 2
      traces_span_metrics_duration_milliseconds_sum{instance="aggregated",job="shop",service_name="shop",span_kind="SPAN_KIND_UNSPECIFIED",span_name="pay",status_code="STATUS_CODE_UNSET"} 255
  - name: the counts of all nodes are added
    component: prometheus.aggregate.calls
    labels: {job: shop}
    input: |
      traces_span_metrics_calls_total{collector_instance_id="a", span_name="pay"} 3
      traces_span_metrics_calls_total{collector_instance_id="b", span_name="pay"} 4
    output: |
      traces_span_metrics_calls_total{instance="aggregated",job="shop",span_name="pay"} 7
