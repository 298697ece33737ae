package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A program writes numbered lines to a rotating log while the receiver has outages and divvy is
// killed. Every line arrives in order. A line is repeated only if a kill has interrupted the
// response, with the same timestamp.
func TestLogLinesArriveThroughKillsRotationsAndOutages(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	receiver := loki.New(loki.Config{})
	server := fx.serve(fx.host+":23100", receiver)
	defer server.Close()
	d := fx.newDivvy()
	d.configure(fmt.Sprintf(`
local.file_match "app" {
  path_targets = [{__path__ = %q, job = "app"}]
  sync_period  = "500ms"
}

loki.source.file "app" {
  targets    = local.file_match.app.targets
  forward_to = [loki.process.app.receiver]
}

loki.process "app" {
  stage.logfmt {
    mapping = {level = ""}
  }
  stage.labels {
    values = {level = ""}
  }
  forward_to = [loki.write.out.receiver]
}

loki.write "out" {
  endpoint {
    url                = "http://%s:23100/loki/api/v1/push"
    max_backoff_period = "1s"
  }
}
`, d.path("app.log"), fx.host))
	d.start()

	name := d.path("app.log")
	written := 0
	write := func(lines int) {
		t.Helper()
		f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for range lines {
			fmt.Fprintf(f, "level=%s n=%d\n", []string{"info", "warn"}[written%2], written)
			written++
		}
	}
	rnd := rand.New(rand.NewPCG(1, 1))
	kills := 0
	for step := range 120 {
		write(1 + rnd.IntN(50))
		switch {
		case step%40 == 15:
			receiver.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
		case step%40 == 30:
			receiver.SetFault(nil)
		case step%25 == 24:
			kills++
			d.kill()
			d.start()
		case step%17 == 16:
			if err := os.Rename(name, fmt.Sprintf("%s.%d", name, step)); err != nil {
				t.Fatal(err)
			}
		}
		fx.wait(100 * time.Millisecond)
	}
	receiver.SetFault(nil)
	fx.waitUntil(60*time.Second, "all lines arrive", func() bool { return len(receiver.Lines()) >= written })
	d.stop()

	streams := map[string][]int{}
	for _, l := range receiver.Lines() {
		_, text, _ := strings.Cut(l.Text, "n=")
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("line %q: %v", l.Text, err)
		}
		streams[l.Labels] = append(streams[l.Labels], n)
	}
	got := 0
	for labels, list := range streams {
		sorted := slices.Compact(slices.Sorted(slices.Values(list)))
		got += len(sorted)
		if !slices.IsSorted(list) {
			t.Errorf("the lines of %s are out of order", labels)
		}
	}
	t.Logf("%d lines, %d came, %d of them again, %d kills", written, len(receiver.Lines()), receiver.Duplicates(), kills)
	if got != written {
		t.Errorf("%d of %d lines arrived", got, written)
	}
	if again := len(receiver.Lines()) - got; again > 0 {
		t.Errorf("%d lines were duplicated in %d kills", again, kills)
	}
}
