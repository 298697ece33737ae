package walk

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// encodeRandomPage returns a page whose series are mostly the same. A few are missing, repeated,
// have the timestamp, or have their labels in another order.
func encodeRandomPage(t *testing.T, r *rand.Rand, timestamp int64, isUnusual bool) (page []byte) {
	for _, kind := range []dto.MetricType{dto.MetricType_COUNTER, dto.MetricType_HISTOGRAM, dto.MetricType_GAUGE} {
		family := &dto.MetricFamily{Name: new(kind.String()), Type: &kind}
		for i, name := range []string{"a", "a", "drop", "a"} {
			m := &dto.Metric{Label: []*dto.LabelPair{{Name: &name, Value: new("x")}, {Name: new("id"), Value: new(fmt.Sprint(i))}}}
			switch value := new(r.Float64()); {
			case kind == dto.MetricType_COUNTER:
				m.Counter = &dto.Counter{Value: value}
			case kind == dto.MetricType_GAUGE:
				m.Gauge = &dto.Gauge{Value: value}
			case isUnusual:
				m.Histogram = &dto.Histogram{SampleCountFloat: value}
			default:
				m.Histogram = &dto.Histogram{SampleSum: value}
			}
			switch r.IntN(100) {
			case 0:
				continue
			case 1:
				family.Metric = append(family.Metric, m)
			case 2:
				m.TimestampMs = &timestamp
			case 3:
				slices.Reverse(m.Label)
			}
			family.Metric = append(family.Metric, m)
		}
		encoded, err := proto.Marshal(family)
		if err != nil {
			t.Fatal(err)
		}
		page = protowire.AppendBytes(page, encoded)
	}
	return page
}

func TestBothProtobufParsersGiveTheSameSamplesAndMarkers(t *testing.T) {
	const unusualScrape = 25
	for seed := range uint64(100) {
		r, rules := rand.New(rand.NewPCG(seed, 1)), defaultRules()
		rules.HonorMetadata = seed%2 == 0
		ownSink, librarySink := newRecorder(), newRecorder()
		own, library := newTestWalk(rules, ownSink), newTestWalk(rules, librarySink)
		own.auditor.every = 7
		library.visit.Memory.sink = librarySink
		library.visit.Memory.isUnusual = true
		for scrape := range 30 {
			page := string(encodeRandomPage(t, r, own.t+15_000, scrape == unusualScrape))
			got, _ := scrapeAndCommit(own, ownSink, page, mediaProtobuf)
			want, _ := scrapeAndCommit(library, librarySink, page, mediaProtobuf)
			slices.Sort(got)
			slices.Sort(want)
			own.Refused, library.Refused = "", ""
			if diff := cmp.Diff(want, got); diff != "" || len(got) == 0 || own.Tally != library.Tally || own.auditor.damaged > 0 {
				t.Fatalf("seed %d, scrape %d: %+v, want %+v (-Prometheus +ours):\n%s", seed, scrape, own.Tally, library.Tally, diff)
			}
			if own.visit.Memory.isUnusual != (scrape >= unusualScrape) {
				t.Fatalf("seed %d, scrape %d: isUnusual is %t", seed, scrape, own.visit.Memory.isUnusual)
			}
		}
	}
}
