package otlp

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestCreatedSeriesBecomeStartTimes(t *testing.T) {
	var untyped telemetry.Metadata
	p := pageGenerator{t: 9000}
	counter := telemetry.Metadata{Family: "c", Type: "counter"}
	p.add(counter, "c_total", 1, false, "x", "1")
	p.add(untyped, "c_created", 1.5, false, "x", "1")
	p.add(counter, "c_total", 1, false, "x", "2")
	p.add(untyped, "c_created", 2, false, "x", "other")
	p.add(counter, "c_total", 1, true, "x", "stale")
	p.add(untyped, "c_created", 0, true, "x", "stale")
	classic := telemetry.Metadata{Family: "h", Type: "histogram"}
	p.add(untyped, "h_created", 3, false)
	p.add(classic, "h_bucket", 1, false, "le", "+Inf")
	p.add(classic, "h_count", 1, false)
	p.add(telemetry.Metadata{Family: "n", Type: "histogram"}, "n", 0, false)
	p.points[len(p.points)-1].H = &histogram.Histogram{}
	p.add(untyped, "n_created", 4, false)
	p.add(telemetry.Metadata{Family: "typed_total", Type: "counter"}, "typed_total", 1, false)
	p.add(telemetry.Metadata{Family: "typed_created", Type: "gauge"}, "typed_created", 5, false)
	p.add(untyped, "untyped_total", 1, false)
	p.add(untyped, "untyped_created", 6, false)

	all, _ := Metrics(p.points)
	var got []string
	for _, q := range exportSamples(t, all) {
		got = append(got, fmt.Sprint(q.Series, " ", q.ST))
	}
	slices.Sort(got)
	want := []string{
		`{__name__="c_created", x="other"} 0`,
		`{__name__="c_total", x="1"} 1500`, `{__name__="c_total", x="2"} 0`, `{__name__="c_total", x="stale"} 0`,
		`{__name__="h_bucket", le="+Inf"} 3000`, `{__name__="h_count"} 3000`, `{__name__="n"} 4000`,
		`{__name__="typed_created"} 0`, `{__name__="typed_total"} 0`, `{__name__="untyped_created"} 0`, `{__name__="untyped_total"} 0`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if p.points[0].Start != 0 {
		t.Error("Metrics modified its argument, which a retry uses again")
	}
}
