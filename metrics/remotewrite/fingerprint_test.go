package remotewrite

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

func TestFingerprintsDependOnFinalLabelsAndReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trace := func(edit func(*Config)) []duplicates.Fingerprint {
			g := newRig(t, edit)
			defer g.close()

			sink := telemetry.Fanout([]telemetry.Sink{g.Writer, telemetry.Fanout(nil)})
			return duplicates.Trace(sink, sink.Resolve(seriesLabels(1), nil))
		}
		f := func(edit func(*Config), wantEqual bool) {
			t.Helper()
			if a, b := trace(nil), trace(edit); len(b) != 1 || slices.Equal(a, b) != wantEqual {
				t.Errorf("the fingerprints are %v and %v", a, b)
			}
		}

		f(func(c *Config) { c.Endpoints[0].Name = "other" }, true)
		f(func(c *Config) { c.ExternalLabels = labels.FromStrings("__replica__", "b") }, false)
		f(func(c *Config) { c.Endpoints[0].Headers = map[string]string{"X-Scope-OrgID": "b"} }, false)
		f(func(c *Config) { c.Endpoints[0].URL += "?extra_label=replica=b" }, false)
	})
}
