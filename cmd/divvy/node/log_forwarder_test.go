package node

import (
	"context"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/logs"
)

// The receivers in write_to get the log. Lines that they log in turn are not forwarded again.
func TestOwnLogGoesToComponents(t *testing.T) {
	c := startCollector(t, `
logging {
  write_to = [loki.process.own.receiver]
}

loki.process "own" {
  stage.logfmt {
    mapping = {level = ""}
  }
  stage.labels {
    values = {level = ""}
  }
  forward_to = [loki.echo.own.receiver]
}

loki.echo "own" { }
`)
	c.Collector.log.Warn("once")
	waitFor(t, waitTimeout, "the line comes back", func() bool { return strings.Contains(c.log.String(), `msg=once"`) })
	log := c.log.String()
	if !strings.Contains(log, `labels="{component=\"alloy\", level=\"warn\"}"`) {
		t.Errorf("no label:\n%s", log)
	}
	if strings.Contains(log, `entry="ts=`) && strings.Contains(log, `entry=\"ts=`) {
		t.Errorf("a forwarded line was forwarded again:\n%s", log)
	}
}

// A slow receiver costs bounded memory, and dropped lines are counted.
func TestOwnLogIsBounded(t *testing.T) {
	f := newLogForwarder()
	for range 3 {
		f.add([]byte(strings.Repeat("x", maxForwardBytes/2) + "\n"))
	}
	if got := f.drainLines(); len(got) != 3 || !strings.HasSuffix(string(got[2].Line), "lines=1") {
		t.Errorf("%d lines; the last one is %.200s", len(got), got[len(got)-1].Line)
	}
	f.setSinks([]logs.Sink{logs.Fanout(nil)})
	if !f.shouldForward(t.Context()) || f.shouldForward(context.WithValue(t.Context(), forwardingKey{}, true)) {
		t.Error("shouldForward must be false only during forwarding")
	}
}
