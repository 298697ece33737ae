package e2e

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// signalsConfig has the host and the node's ports for lines, profiles and spans as parameters.
// Spans are sent over both transports; a tenant distinguishes the spans sent over HTTP.
const signalsConfig = `
loki.source.api "in" {
  http {
    listen_address = %[1]q
    listen_port    = %[2]d
  }
  forward_to = [loki.write.out.receiver]
}

loki.write "out" {
  endpoint {
    url                = "http://%[1]s:23100/loki/api/v1/push"
    max_backoff_period = "1s"
  }
}

pyroscope.receive_http "in" {
  http {
    listen_address = %[1]q
    listen_port    = %[3]d
  }
  forward_to = [pyroscope.write.out.receiver]
}

pyroscope.write "out" {
  endpoint {
    url                = "http://%[1]s:23100"
    max_backoff_period = "1s"
  }
}

otelcol.receiver.otlp "in" {
  http {
    endpoint = "%[1]s:%[4]d"
  }

  output {
    traces = [otelcol.exporter.otlp.out.input, otelcol.exporter.otlphttp.out.input]
  }
}

otelcol.exporter.otlp "out" {
  client {
    endpoint = "%[1]s:25317"

    tls {
      insecure = true
    }
  }

  retry_on_failure {
    initial_interval = "100ms"
    max_interval     = "1s"
  }
}

otelcol.exporter.otlphttp "out" {
  client {
    endpoint    = "http://%[1]s:23100"
    compression = "none"
    headers     = {"X-Scope-OrgID" = "http"}
  }

  retry_on_failure {
    initial_interval = "100ms"
    max_interval     = "1s"
  }
}
`

// A signalsCluster is a cluster whose nodes receive log lines, profiles and spans.
type signalsCluster struct {
	*cluster
	backend *storageBackend
	sent    int        // items of each signal
	want    deliveries // the names of the sent items
}

// Two of three nodes leave during an outage, and their disks are deleted. The last node delivers
// the log lines, profiles and spans of all three.
func TestLeavingNodesHandOverLogsProfilesAndTraces(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	s := &signalsCluster{cluster: c, backend: startStorageBackend(c.fixture), want: deliveries{}}
	names := []string{"a", "b", "c"}
	for _, name := range names {
		port := findSignalsPort(name)
		c.node(name).configure(fmt.Sprintf(signalsConfig, c.host, port, port+1, port+2))
		c.node(name).start()
	}
	c.waitUntil(backlogTimeout, "the nodes form a cluster", func() bool { return c.hasConverged(names...) })
	s.sendItems("a", 3) // delivered items must not be handed over
	s.waitForItems()

	s.backend.setFault(rejectAll)
	for i, leaving := range names[:2] {
		for _, name := range names[i:] {
			s.sendItems(name, testenv.Pick(20, 1000))
		}
		c.node(leaving).stop()
		c.node(leaving).deleteStorage()
	}
	s.backend.setFault(nil)
	s.waitForItems()
	c.node("c").stop() // a duplicate would arrive by now
	if diff := cmp.Diff(s.want, s.listItemNames()); diff != "" {
		t.Errorf("the delivered items differ (-want +got):\n%s", diff)
	}
}

// findSignalsPort returns the first of a node's three ports.
func findSignalsPort(node string) int { return 23500 + 10*int(node[0]-'a') }

// sendItems sends n log lines, profiles and spans to a node. The lines belong to two tenants.
func (s *signalsCluster) sendItems(node string, n int) {
	s.t.Helper()
	port := findSignalsPort(node)
	for range n {
		s.sent++
		name, tenant := fmt.Sprintf("item-%05d", s.sent), []string{"bank", "shop"}[s.sent%2]
		s.postJSON(port, "/loki/api/v1/push", tenant,
			fmt.Sprintf(`{"streams": [{"stream": {"app": "cart"}, "values": [["%d", %q]]}]}`, time.Now().UnixNano(), name))
		s.postJSON(port+1, "/push.v1.PusherService/Push", "", fmt.Sprintf(`{"series": [{
			"labels": [{"name": "__name__", "value": "process_cpu"}, {"name": "service_name", "value": "cart"}],
			"samples": [{"ID": "p%d", "rawProfile": %q}]}]}`, s.sent, base64.StdEncoding.EncodeToString([]byte(name))))
		s.postJSON(port+2, "/v1/traces", "", fmt.Sprintf(
			`{"resourceSpans": [{"scopeSpans": [{"spans": [{"traceId": "%032x", "spanId": "%016[1]x", "name": %q}]}]}]}`, s.sent, name))
		for _, key := range []string{
			tenant + ` {app="cart"}`, `{__name__="process_cpu", app_name="process_cpu", service_name="cart"}`, "traces", "traces http",
		} {
			s.want[key] = append(s.want[key], name)
		}
	}
}

// postJSON sends one request as soon as the port is open, and requires its success.
func (s *signalsCluster) postJSON(port int, path, tenant, body string) {
	s.t.Helper()
	var resp *http.Response
	s.waitUntil(backlogTimeout, "the node listens for "+path, func() bool {
		req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, fmt.Sprintf("http://%s:%d%s", s.host, port, path), strings.NewReader(body))
		if err != nil {
			s.t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		if tenant != "" {
			req.Header.Set("X-Scope-OrgID", tenant)
		}
		if resp, err = directTransport.RoundTrip(req); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			s.t.Fatal(err)
		}
		return err == nil
	})
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode/100 != 2 {
		s.t.Fatalf("post to %s: %s: %s", path, resp.Status, text)
	}
}

var itemNamePattern = regexp.MustCompile(`item-\d+`)

// listItemNames returns the sorted names of the items that the backend has accepted.
func (s *signalsCluster) listItemNames() deliveries {
	all := s.backend.listDeliveries()
	for key, items := range all {
		all[key] = itemNamePattern.FindAllString(strings.Join(items, "\n"), -1)
		slices.Sort(all[key])
	}
	return all
}

// waitForItems waits until the backend has as many items as were sent.
func (s *signalsCluster) waitForItems() {
	s.t.Helper()
	for end := time.Now().Add(backlogTimeout); s.listItemNames().countItems() < s.want.countItems(); s.wait(250 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("items are missing (-want +got):\n%s", cmp.Diff(s.want, s.listItemNames()))
		}
	}
}

// The disk fills up while the receiver is down. A span that is only in memory gets 503, so kill -9
// loses no span that got 200.
func TestOtelFullDiskRespondsWith503AndLosesNoAcknowledgedSpans(t *testing.T) {
	const diskBytes = 1 << 20
	t.Parallel()
	o := newOtelFixture(t)
	o.configure(o.formatExporter() + o.formatReceiver("", "otelcol.exporter.otlp.inbox"))
	o.mountStorage(fmt.Sprint("size=", diskBytes))
	o.backend.close()
	o.start()
	client := o.newHTTPSender("a")
	o.waitUntil(backlogTimeout, "a span is acknowledged", func() bool { return client.post(t.Context(), newSpanRequest("first")) == nil })
	acknowledged := []string{"first"}

	ballast := filepath.Join(o.storage, "ballast")
	if err := os.WriteFile(ballast, bytes.Repeat([]byte{1}, diskBytes), 0o644); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v; want no space left", err)
	}
	// The last page of the queue still has room for some spans.
	for rejected := 0; rejected < 5; {
		name := fmt.Sprintf("span %d %d", len(acknowledged), rejected)
		switch err := client.post(t.Context(), newSpanRequest(name)); {
		case err == nil && len(acknowledged) > 2000:
			t.Fatalf("the full disk cannot hold the %d acknowledged spans", len(acknowledged))
		case err == nil:
			acknowledged = append(acknowledged, name)
		case strings.HasPrefix(err.Error(), "503 "):
			rejected++
		default:
			t.Fatalf("the response is %v; want 200 or 503", err)
		}
	}
	t.Logf("%d spans were acknowledged", len(acknowledged))
	o.kill()

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	o.backend.listen()
	o.start()
	o.awaitItems(acknowledged)
	o.stop()
}
