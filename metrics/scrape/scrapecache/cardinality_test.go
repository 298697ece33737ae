package scrapecache

import (
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A scraper runs complete scrapes of one target.
type scraper struct {
	walk  *Walk
	visit Visit
}

func newScraper(sink telemetry.Sink, limit uint, contentType string) *scraper {
	rules := defaultRules()
	rules.Limits.Series = limit
	s := &scraper{New(maphash.MakeSeed()), Visit{
		Rules: &rules, Memory: &Cache{}, Sink: sink, Time: time.Unix(1e9, 0), Page: fetch.Page{ContentType: contentType},
		Target: &Target{Labels: labels.FromStrings("job", "j")}, Check: func() error { return nil },
	}}
	s.walk.auditor.every = 2
	return s
}

func (s *scraper) scrapePage(t *testing.T, page string) Result {
	t.Helper()
	s.visit.Page.Body, s.visit.Time = []byte(page+"# EOF\n"), s.visit.Time.Add(time.Minute)
	r := s.walk.AppendPage(&s.visit)
	if r.Err != nil || !r.Kept || r.Damaged > 0 {
		t.Fatalf("the scrape has the result %+v", r)
	}
	return r
}

func formatSeries(metric string, from, to int) string {
	var page strings.Builder
	for id := from; id < to; id++ {
		fmt.Fprintf(&page, "%s{code=\"%d\",id=\"%d\"} 1\n", metric, id%2, id)
	}
	return page.String()
}

func TestSeriesLimitKeepsKnownSeries(t *testing.T) {
	for _, contentType := range []string{mediaText, mediaOpenMetrics} {
		sink := sinktest.NewRecorder()
		s := newScraper(sink, 10, contentType)
		f := func(page string, added, limited int, held ...string) {
			t.Helper()
			for range 2 { // the second scrape uses the cache
				r, series := s.scrapePage(t, page), sink.Held()
				if r.Added != added || r.Limited != limited || len(series) != added+basicReports || (limited > 0 && r.GrowthCause != "the label id of big") {
					t.Errorf("%s: %+v, with %d series in the sink", contentType, r, len(series))
				}
				for _, want := range held {
					if !strings.Contains(fmt.Sprint(series), want) {
						t.Errorf("%s: %s is not among %v", contentType, want, series)
					}
				}
			}
		}
		small := formatSeries("small", 500, 503)
		f(formatSeries("big", 98, 100)+small, 5, 0)
		f(formatSeries("big", 0, 100)+small, 10, 93, `"98"`, `"99"`, `"502"`)
		sink.Change()
		f(formatSeries("big", 0, 100)+small, 10, 93, `"98"`, `"99"`, `"502"`)
		f(formatSeries("big", 200, 207)+small, 10, 0) // ended series make room at once

		s.visit.Memory.Forget() // as on another node
		f(formatSeries("big", 0, 100)+small, 10, 93, `"500"`, `"502"`)
		s.visit.Rules.Limits.Series = 7
		f(formatSeries("big", 0, 100)+small, 7, 96, `"500"`, `"502"`)
		s.visit.Rules.Limits.Series = 0
		f(formatSeries("big", 0, 100)+small, 103, 0)
	}
}

func TestSuddenGrowthIsReportedForAnHour(t *testing.T) {
	s, small := newScraper(&nullSink{}, 0, mediaText), formatSeries("small", 0, 61)
	s.walk.auditor.every = auditEvery
	s.scrapePage(t, small)
	for minute := range 63 {
		r := s.scrapePage(t, small+formatSeries("big", 0, 5000))
		if got := r.GrownFrom == 61 && r.GrowthCause == "the label id of big"; got != (minute <= 60) {
			t.Fatalf("after %d minutes: %+v", minute, r)
		}
	}
}

func newDropRules(metrics ...string) (rules []*promrelabel.Config) {
	for _, name := range metrics {
		rules = append(rules, &promrelabel.Config{Action: promrelabel.Drop, SourceLabels: model.LabelNames{"__name__"}, Regex: promrelabel.MustNewRegexp(name)})
	}
	return rules
}

// Each rule counts the samples of the series that it drops, although the scraper does not forward
// these samples.
func TestDroppedSamplesCountInEachComponent(t *testing.T) {
	first := live.NewFlow()
	left := live.NewFlow()
	right := live.NewFlow()
	branches := telemetry.Fanout([]telemetry.Sink{
		relabel.New(relabel.Config{Flow: left, Rules: newDropRules("b", "c"), Next: sinktest.NewRecorder()}),
		relabel.New(relabel.Config{Flow: right, Rules: newDropRules("c|up"), Next: sinktest.NewRecorder()}),
	})
	rules := relabel.New(relabel.Config{Flow: first, Rules: newDropRules("a|scrape_.*"), Next: branches})
	s := newScraper(rules, 0, mediaText)
	page := formatSeries("a", 0, 1000) + formatSeries("b", 0, 100) + formatSeries("c", 0, 10) + formatSeries("d", 0, 2)
	f := func(flow *live.Flow, want string) {
		t.Helper()
		b, got := flow.Ledger().Report("r", accounting.Query{Component: "r"}, time.Now()), ""
		for _, a := range append(b.Totals, b.Steps...) {
			got += fmt.Sprintf("%d-%d ", a.Counts.In(), a.Counts.Dropped)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for range 2 {
		if r := s.scrapePage(t, page); r.Forwarded != 103 || r.DroppedLater != 1014 || r.Dropped != 0 {
			t.Errorf("the result is %+v", r)
		}
	}
	f(first, "2234-2008 2234-2008 ")
	f(left, "226-220 226-200 26-20 ")
	f(right, "226-22 226-22 ")

	rules.Update(relabel.Config{Rules: newDropRules("none", "a|e|scrape_.*"), Next: branches})
	s.scrapePage(t, page)
	f(first, "3351-3012 1117-0 1117-1004 ")
}

func TestSeriesLimiterFavoursSmallMetrics(t *testing.T) {
	admit := func(l *seriesLimiter) (admitted string) {
		for n, name := range strings.Split("aaaaabbbbbc", "") {
			if l.admitSeries(labels.FromStrings(model.MetricNameLabel, name, "n", fmt.Sprint(n))) {
				admitted += name
			}
		}
		return admitted
	}
	var counting seriesLimiter
	admit(&counting)
	if got := admit(new(divideQuota(6, counting.listDemands()))); got != "aaabbc" {
		t.Errorf("admitted %q; want aaabbc", got)
	}
}

func TestSeriesLimiterAdmitsWholeHistograms(t *testing.T) {
	// Some clients write all buckets of a family before its sums.
	f := func(families, users, quota, want int) {
		t.Helper()
		admit := func(l *seriesLimiter) map[string]int {
			parts := map[string]int{}
			for family := range families {
				for _, part := range [][2]string{{"_bucket", "1"}, {"_bucket", "+Inf"}, {"_sum", ""}, {"_count", ""}} {
					for user := range users {
						b := labels.NewBuilder(labels.FromStrings(model.MetricNameLabel, fmt.Sprint("h", family, part[0]), "user", fmt.Sprint(user)))
						if l.admitSeries(b.Set("le", part[1]).Labels()) {
							parts[fmt.Sprint(family, " ", user)]++
						}
					}
				}
			}
			return parts
		}

		var counting seriesLimiter
		admit(&counting)
		parts := admit(new(divideQuota(quota, counting.listDemands())))
		if len(parts) != want || slices.ContainsFunc(slices.Collect(maps.Values(parts)), func(n int) bool { return n != 4 }) {
			t.Errorf("admitted %v; want %d histograms of 4 series", parts, want)
		}
	}
	f(1, 100, 30, 7)
	f(3, 10, 30, 7)
	f(100, 1, 30, 7)
	f(1, 5, 3, 0)
}
