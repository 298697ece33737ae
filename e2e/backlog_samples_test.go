package e2e

import (
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Selectors of the series that the targets expose, and of the one that numbers their scrapes.
const (
	exposedSelector = `{job="fleet", __name__!~"up|scrape_.*"}`
	counterSelector = "testbed_scrapes_total"
)

// A storedSeries is a series with its samples as Prometheus stores them, without staleness markers.
type storedSeries struct {
	Metric map[string]string
	Values [][2]json.Number // time in seconds, and value
}

// querySamples returns all samples of the selected series.
func (b *backlogCluster) querySamples(selector string) []storedSeries {
	b.t.Helper()
	var response struct {
		Data struct{ Result []storedSeries }
	}
	body, err := fetchBody(b.prometheus.url + "/api/v1/query?query=" + url.QueryEscape(selector+"[1h]"))
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	if err != nil {
		b.t.Fatalf("query %s: %v", selector, err)
	}
	return response.Data.Result
}

func (b *backlogCluster) parseSample(sample [2]json.Number) (at time.Time, value float64) {
	return time.UnixMilli(int64(b.parseFloat(sample[0].String())*1000 + 0.5)), b.parseFloat(sample[1].String())
}

func (b *backlogCluster) parseFloat(text string) float64 {
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		b.t.Fatal(err)
	}
	return v
}

// A scrapeID identifies a scrape by its target and its number.
type scrapeID struct {
	target string
	seq    uint64
}

// queryScrapes returns the sorted values of the selected series for each stored scrape.
// The selector must include counterSelector.
func (b *backlogCluster) queryScrapes(selector string) map[scrapeID][]float64 {
	b.t.Helper()
	type instant struct {
		target string
		at     time.Time
	}
	values, ids := map[instant][]float64{}, map[instant]scrapeID{}
	for _, series := range b.querySamples(selector) {
		for _, sample := range series.Values {
			at, v := b.parseSample(sample)
			key := instant{series.Metric["instance"], at}
			values[key] = append(values[key], v)
			if series.Metric["__name__"] == counterSelector {
				ids[key] = scrapeID{key.target, uint64(v)}
			}
		}
	}
	scrapes := map[scrapeID][]float64{}
	for key, id := range ids {
		slices.Sort(values[key])
		scrapes[id] = values[key]
	}
	return scrapes
}

// listServedValues returns the sorted values of all series of a scrape.
func (b *backlogCluster) listServedValues(s testbed.Scrape) (values []float64) {
	n := int(b.parseFloat(strings.TrimPrefix(s.Target, "t")))
	for line := range strings.Lines(string(b.targetFleet.Exposition(n, s.Seq))) {
		if !strings.HasPrefix(line, "#") {
			values = append(values, b.parseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):])))
		}
	}
	slices.Sort(values)
	return values
}

// findMissing returns the scrapes that Prometheus lacks in whole or in part. It also counts the
// scrapes that have timed out on a busy machine, for each of which Prometheus has an up of 0.
func (b *backlogCluster) findMissing(served []testbed.Scrape, selector string) (missing []testbed.Scrape, timeouts int) {
	b.t.Helper()
	failed := map[string][]time.Time{}
	for _, series := range b.querySamples("up") {
		for _, sample := range series.Values {
			if at, v := b.parseSample(sample); v == 0 {
				failed[series.Metric["instance"]] = append(failed[series.Metric["instance"]], at)
			}
		}
	}
	stored := b.queryScrapes(selector)
	for _, s := range served {
		values, found := stored[scrapeID{s.Target, s.Seq}]
		if found && (selector == counterSelector || slices.Equal(values, b.listServedValues(s))) {
			continue
		}
		i := slices.IndexFunc(failed[s.Target], func(at time.Time) bool {
			return at.After(s.Time.Add(-maxSchedulingDelay)) && at.Before(s.Time.Add(100*time.Millisecond))
		})
		if found || i < 0 {
			missing = append(missing, s)
			continue
		}
		failed[s.Target] = slices.Delete(failed[s.Target], i, i+1)
		timeouts++
	}
	return missing, timeouts
}

// requireStored waits until Prometheus has every series of the scrapes with the served value.
// Only the last scrapes of a killed process may be missing.
func (b *backlogCluster) requireStored(served []testbed.Scrape) {
	b.t.Helper()
	served = slices.DeleteFunc(slices.Clone(served), func(s testbed.Scrape) bool {
		at, killed := b.killed[s.By]
		return killed && s.Time.After(at.Add(-commitLag)) && s.Time.Before(at.Add(time.Second))
	})
	if len(served) == 0 {
		b.t.Fatal("the targets have served no scrapes")
	}
	var missing []testbed.Scrape
	var timeouts int
	begin := time.Now()
	for _, selector := range []string{counterSelector, exposedSelector} { // the cheap query comes first
		for {
			if missing, timeouts = b.findMissing(served, selector); len(missing) == 0 || time.Since(begin) > backlogTimeout {
				break
			}
			b.wait(time.Second)
		}
	}
	b.t.Logf("after %s, %d of %d scrapes are missing, and %d have timed out", time.Since(begin).Round(time.Second), len(missing), len(served), timeouts)
	if len(missing) > 0 {
		byNode := map[string]int{}
		for _, s := range missing {
			byNode[s.By]++
		}
		b.t.Errorf("Prometheus lacks samples of %d scrapes, by node %v; the first: %s", len(missing), byNode, describeScrapes(missing))
	}
	if timeouts*10 > len(served) {
		b.t.Error("more than a tenth of the scrapes have timed out")
	}
}

// requireNoLoss fails the test unless Prometheus stores every scrape so far and has rejected no
// request.
func (b *backlogCluster) requireNoLoss() {
	b.t.Helper()
	b.requireStored(b.listScrapes(time.Time{}, time.Now()))
	b.requireNoRejections()
}

func (b *backlogCluster) requireNoRejections() {
	b.t.Helper()
	if list := b.proxy.listRejections(); len(list) > 0 {
		b.t.Errorf("Prometheus has rejected %d requests: %s", len(list), joinFirstFew(list))
	}
}

// countCurrentSeries returns the number of exposed series that have a sample after since.
func (b *backlogCluster) countCurrentSeries(since time.Time) (n int) {
	b.t.Helper()
	for _, series := range b.querySamples(exposedSelector) {
		if at, _ := b.parseSample(series.Values[len(series.Values)-1]); at.After(since) {
			n++
		}
	}
	return n
}
