package otelcol

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

const forwardingConfig = `
otelcol.receiver.otlp "in" {
	http { endpoint = %[1]q }
	output { %[3]s = [otelcol.processor.memory_limiter.first.input] }
}

otelcol.processor.memory_limiter "first" {
	check_interval = "1s"
	limit          = "100GiB"
	output { %[3]s = [otelcol.processor.attributes.change.input, otelcol.processor.batch.all.input] }
}

otelcol.processor.batch "all" {
	timeout = "1ms"
	output { %[3]s = [otelcol.exporter.otlphttp.unchanged.input] }
}

otelcol.processor.attributes "change" {
	action {
		action = "insert"
		key    = "inserted"
		value  = "1"
	}
	output { %[3]s = [otelcol.processor.memory_limiter.second.input] }
}

otelcol.processor.memory_limiter "second" {
	check_interval = "1s"
	limit          = "100GiB"
	output { %[3]s = [otelcol.exporter.otlphttp.changed.input] }
}

otelcol.exporter.otlphttp "unchanged" {
	client {
		endpoint    = "%[2]s/unchanged"
		compression = "none"
	}
}

otelcol.exporter.otlphttp "changed" {
	client {
		endpoint    = "%[2]s/changed"
		compression = "none"
	}
}
`

// Each item has an unknown field, which would not survive decoding.
func TestRequestsAreDecodedOnlyWhenNeeded(t *testing.T) {
	for _, signal := range []string{"metrics", "logs", "traces"} {
		bodies := map[string]chan []byte{"unchanged": make(chan []byte, 9), "changed": make(chan []byte, 9)}
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); len(body) > 0 {
				bodies[strings.Split(r.URL.Path, "/")[1]] <- body
			}
		}))
		defer server.Close()
		addr := testnet.ReserveAddr(t)
		n := startNode(t, t.TempDir(), fmt.Sprintf(forwardingConfig, addr, server.URL, signal))
		for _, items := range []int{3, 1} {
			item := protofield.Append(nil, 99, []byte("future"))
			if signal == "metrics" {
				item = protofield.Append(nil, 5, protofield.Append(nil, 1, item))
			}
			sent := protofield.Append(nil, 1, protofield.Append(nil, 2, bytes.Repeat(protofield.Append(nil, 2, item), items)))
			waitFor(t, func() bool {
				resp, err := http.Post("http://"+addr+"/v1/"+signal, "application/x-protobuf", bytes.NewReader(sent))
				return err == nil && resp.Body.Close() == nil
			}, func() string { return "the receiver does not listen" })
			waitFor(t, func() bool { return len(bodies["unchanged"])*len(bodies["changed"]) > 0 }, func() string { return signal + " do not arrive" })
			if same, changed := <-bodies["unchanged"], <-bodies["changed"]; !bytes.Equal(same, sent) || bytes.Count(changed, []byte("inserted")) != items {
				t.Errorf("%s: sent %q, received %q and %q", signal, sent, same, changed)
			}
		}
		families, _ := n.registry.Gather()
		accepted := 0.0
		for _, f := range families {
			for _, m := range f.Metric {
				if strings.Contains(f.GetName(), "_accepted_") {
					accepted += m.GetCounter().GetValue()
				}
			}
		}
		n.stop()
		if accepted != 3*4 {
			t.Errorf("the receiver and two limiters have accepted %g %s; want 4 each", accepted, signal)
		}
	}
}
