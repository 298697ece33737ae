package remotewrite

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

func TestAuditFailuresAreCountedAndLoggedOnce(t *testing.T) {
	var logged bytes.Buffer
	w, err := New(Config{
		Endpoints: []Endpoint{{URL: "http://a/"}}, Dir: t.TempDir(),
		Log: slog.New(slog.NewTextHandler(&logged, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	e := w.endpoint()
	e.reportAudit(wire.Verdict{Checked: 1})
	if logged.Len() > 0 {
		t.Errorf("a successful audit logged %s", &logged)
	}
	e.reportAudit(wire.Verdict{Checked: 2, Damaged: 1})
	e.reportAudit(wire.Verdict{Checked: 2, Damaged: 1, Torn: 5})
	if n := strings.Count(logged.String(), "level=ERROR"); n != 1 {
		t.Errorf("logged %d times; want once:\n%s", n, &logged)
	}
	c := readCounter(e.metrics.checked)
	d := readCounter(e.metrics.damaged)
	n := readCounter(e.metrics.torn)
	if c != 5 || d != 2 || n != 5 {
		t.Errorf("counted %v checked, %v damaged, %v torn; want 5, 2, 5", c, d, n)
	}
}

// Every series of a corrupt table is resolved again.
func TestCorruptTableIsReplaced(t *testing.T) {
	w, err := New(Config{Endpoints: []Endpoint{{URL: "http://a/"}}, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	lset := labels.FromStrings("a", "b")
	h := w.Resolve(lset, nil)
	epoch := w.Epoch()
	st := w.state.Load()
	w.replaceGeneration(st)
	w.replaceGeneration(st) // a second caller has no effect
	b := &telemetry.Batch{Epoch: epoch, Samples: []telemetry.Sample{{Handle: h}}}
	if err := w.Append(b); !errors.Is(err, telemetry.ErrEpoch) {
		t.Errorf("Append returned %v; want ErrEpoch", err)
	}
	again := w.Resolve(lset, nil)
	if again == h || w.state.Load().current == st.current {
		t.Error("the series is still in the corrupt table")
	}
	w.Release([]telemetry.Handle{h})
	if n := len(w.state.Load().older); n != 0 {
		t.Errorf("%d older generations; want none after the release", n)
	}
}
