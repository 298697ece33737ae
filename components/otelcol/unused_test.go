package otelcol

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestSignalWithoutOutputIsRejectedWithItsReason(t *testing.T) {
	addrs := reserveAddrs(t, 1)
	end := &recorder{}
	startNode(t, t.TempDir(), fmt.Sprintf(`
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output { traces = [test.inbox.end.input] }
}
test.inbox "end" { }`, addrs...), end.kind())
	sendItem(t, addrs[0], "traces", "first")

	resp, err := http.Post(fmt.Sprint("http://", addrs[0], "/v1/logs"), "application/json", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusNotFound || !strings.Contains(string(body), "no destination for logs") {
		t.Errorf("got %s: %s", resp.Status, body)
	}
}
