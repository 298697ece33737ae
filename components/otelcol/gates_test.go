package otelcol

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/jaeger"
)

func TestZipkinSpansKeepTheirAttributes(t *testing.T) {
	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("", "", `otelcol.receiver.zipkin "x" { endpoint = IN; output { traces = OUT } }`))

	const spans = `[{"traceId": "0102030405060708", "id": "0102030405060708", "name": "pay", "timestamp": 1,
		"localEndpoint": {"serviceName": "shop"}, "tags": {"otel.library.name": "lib", "faas.id": "f", "http.status_code": "200"}}]`
	conn := dialWhenListening(t, b.in)
	fmt.Fprintf(conn, "POST /api/v2/spans HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(spans), spans)
	b.awaitTexts(`"scope":{"name":"lib"}`, attributeJSON("faas.id", "f"), attributeJSON("http.status_code", "200"))
}

func TestJaegerSpansKeepTheirAttributes(t *testing.T) {
	setFeatureGates()
	span := &model.Span{OperationName: "pay", Tags: []model.KeyValue{model.Int64("http.status_code", 500)}}
	traces, err := jaeger.ProtoToTraces([]*model.Batch{{Spans: []*model.Span{span}}})
	if err != nil {
		t.Fatal(err)
	}

	got := traces.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	if text := fmt.Sprint(got.Status().Code(), got.Attributes().AsRaw()); text != "Error map[http.status_code:500]" {
		t.Errorf("got %s", text)
	}
}

func TestLinesOfFilesHaveNoScope(t *testing.T) {
	file := filepath.Join(t.TempDir(), "app.log")
	writeTestFile(t, file, []byte("a\n"))

	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("", "",
		fmt.Sprintf(`otelcol.receiver.filelog "x" { include = [%q]; start_at = "beginning"; output { logs = OUT } }`, file)))
	b.awaitTexts(`"scopeLogs":[{"scope":{},`)
}

func TestCPUUsageIsThatOfTheKubelet(t *testing.T) {
	kubelet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"node": {"nodeName": "n1", "cpu": {"usageNanoCores": 250000000, "usageCoreNanoSeconds": 7}}}`)
	}))
	t.Cleanup(kubelet.Close)

	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("", "", strings.Replace(`otelcol.receiver.kubeletstats "x" {
		auth_type = "none"; endpoint = "KUBELET"; initial_delay = "0s"; output { metrics = OUT }
		resource_attributes = {"fs.type" = {enabled = true}} }`, "KUBELET", kubelet.URL, 1)))
	b.awaitTexts("k8s.node.cpu.usage", `"asDouble":0.25`)
}
