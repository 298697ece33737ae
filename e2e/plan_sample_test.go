package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The addresses of both listeners come from a variable that only the node has.
const sampledConfig = `
livedebugging { enabled = true }
loki.source.api "in" { http { listen_address = "HOST"; listen_port = sys.env("PORT") }; use_incoming_timestamp = true; forward_to = [loki.process.app.receiver] }
loki.process "app" { stage.drop { older_than = "9h" }; forward_to = [loki.write.out.receiver] }
loki.write "out" { endpoint { url = "http://HOST:24418/logs" } }

otelcol.receiver.otlp "in" { http { endpoint = sys.env("OTLP") }; output { traces = [otelcol.processor.filter.app.input] } }
otelcol.processor.filter "app" { traces { span = ["name == \"other\""] }; output { traces = [otelcol.exporter.otlphttp.out.input] } }
otelcol.exporter.otlphttp "out" { client { endpoint = "http://HOST:24418" } }
`

func TestPlanReplaysWholeItems(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	config := strings.NewReplacer("; ", "\n", "HOST", c.host).Replace(sampledConfig)
	d := c.node("a")
	d.env = append(d.env, "PORT=26001", "OTLP="+c.host+":26002")
	d.configure(config)
	c.start("a")

	next := d.path("next.alloy")
	if err := os.WriteFile(next, []byte(strings.NewReplacer("9h", "1h", "other", "pay").Replace(config)), 0o644); err != nil {
		t.Fatal(err)
	}

	old := time.Now().Add(-2 * time.Hour).UnixNano()
	lines := fmt.Sprintf(`{"streams": [{"stream": {"job": "a"}, "values": [["%d", "old", {"id": "1"}], ["%d", "/?token=hunter2"]]}]}`, old, old)
	done := make(chan string, 1)
	go func() {
		text, _ := d.runFleet("plan", next, "--sample-time=2s", "--max-lines-dropped=100%")
		done <- text
	}()
	c.waitUntil(30*time.Second, "the plan ends", func() bool {
		postJSON(t, "http://"+c.host+":26001/loki/api/v1/push", lines)
		postJSON(t, "http://"+c.host+":26002/v1/traces", flowSpans)
		return len(done) > 0
	})

	want := `(?s)loki.write.out: [1-9]\d* => 0,.*otlphttp.out: [1-9]\d* => [1-9].*masks secrets.*--max-lines-dropped cannot be checked`
	if got := <-done; !regexp.MustCompile(want).MatchString(got) || strings.Contains(got, "hunter2") {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
