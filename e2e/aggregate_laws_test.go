package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
)

// The expected outputs are computed from the pages that the pods have served. The series shop_page,
// which no rule takes, gives the timestamps of those pages. The results are stored in Prometheus
// with job="expected", so that the same queries run on them and on the outputs.

// shopCounters are the metrics of a shop that never fall.
var shopCounters = []string{
	"shop_requests_total", "shop_native_seconds",
	"shop_classic_seconds_bucket", "shop_classic_seconds_sum", "shop_classic_seconds_count",
}

// shopInputs are the matchers for all series that the rules take.
const shopInputs = `__name__=~"shop_.*", __name__!="shop_page", job="shop"`

// A writePeriod has the writes from one time to another, both included.
type writePeriod struct{ from, to time.Time }

// fetchData decodes the field data of a response of Prometheus' API.
func (a *aggregateCluster) fetchData(path string, params url.Values, data any) {
	a.t.Helper()
	body, err := fetchBody(a.prometheus.url + "/api/v1/" + path + "?" + params.Encode())
	check(a.t, err)
	check(a.t, json.Unmarshal(body, &struct{ Data any }{data}))
}

// querySamples returns the samples of the selected series, without staleness markers.
func (a *aggregateCluster) querySamples(selector string) model.Matrix {
	a.t.Helper()
	var data struct{ Result model.Matrix }
	a.fetchData("query", url.Values{"query": {selector + "[1h]"}}, &data)
	return data.Result
}

// queryRange evaluates an expression at each step of a period.
func (a *aggregateCluster) queryRange(expr string, p writePeriod, step time.Duration) model.Matrix {
	a.t.Helper()
	params := url.Values{
		"query": {expr},
		"start": {formatUnixTime(p.from)},
		"end":   {formatUnixTime(p.to)},
		"step":  {fmt.Sprint(step.Seconds())},
	}

	var data struct{ Result model.Matrix }
	a.fetchData("query_range", params, &data)
	return data.Result
}

// queryNumber returns the current value of an expression with one result, or 0 if it has none.
func (a *aggregateCluster) queryNumber(expr string) float64 {
	a.t.Helper()
	results := a.prometheus.query(expr)
	if len(results) == 0 {
		return 0
	}

	v, err := strconv.ParseFloat(strings.TrimPrefix(results[0], "{} "), 64)
	check(a.t, err)
	return v
}

// shopOutputs is the number of output series of a shop.
var shopOutputs = float64(shopServices * len(shopValues{}.buildSeries(time.Time{})))

// awaitWrite waits until all outputs have a sample at or after a time.
func (a *aggregateCluster) awaitWrite(at time.Time) {
	a.t.Helper()
	a.wait(time.Until(at))

	expr := fmt.Sprintf(`count(count by (__name__, service, le) (last_over_time({%s, instance=~"aggregated.*"}[%%dms] @ %%s)))`, shopInputs)
	a.waitUntil(aggregateTimeout, "all outputs are written", func() bool {
		now := time.Now()
		return a.queryNumber(fmt.Sprintf(expr, now.UnixMilli()-at.UnixMilli()+1, formatUnixTime(now))) == shopOutputs
	})
}

// A timedPage is a page with the timestamp of its samples.
type timedPage struct {
	shopPage
	at time.Time
}

// listCollectedPages returns the pages that nodes have scraped or accepted, by pod.
func (a *aggregateCluster) listCollectedPages() (pods []shopPod, pages map[string][]timedPage) {
	a.t.Helper()
	numbers := map[string][]model.SamplePair{}
	for _, s := range a.querySamples("shop_page") {
		numbers[string(s.Metric["instance"])] = s.Values
	}

	pods = a.shop.listPods()
	pages = map[string][]timedPage{}
	for _, p := range pods {
		for _, number := range numbers[p.name] {
			pages[p.name] = append(pages[p.name], timedPage{p.pages[int(number.Value)], number.Timestamp.Time()})
		}
		for _, page := range p.pages {
			if !page.pushedAt.IsZero() {
				pages[p.name] = append(pages[p.name], timedPage{page, page.pushedAt})
			}
		}

		if len(pages[p.name]) < 2 {
			a.t.Errorf("only %d of %d pages of %s were collected", len(pages[p.name]), len(p.pages), p.name)
		}
	}
	return pods, pages
}

// countRounds applies the first law to the pages of a pod up to a cut. It also returns the last one.
func countRounds(pages []timedPage, cut time.Time) (rounds float64, last shopPage) {
	for i, page := range pages {
		if page.at.After(cut) {
			break
		}

		increase := page.rounds - last.rounds
		if increase < 0 {
			increase = page.rounds
		}
		if i > 0 {
			rounds += increase
		}
		last = page.shopPage
	}
	return rounds, last
}

// findLivePods returns the scraped pods whose series are not stale at a time.
func (a *aggregateCluster) findLivePods(at time.Time) map[string]bool {
	a.t.Helper()
	live := map[string]bool{}
	for _, s := range a.queryRange("shop_page", writePeriod{at, at}, a.interval) {
		live[string(s.Metric["instance"])] = true
	}
	return live
}

// storeExpected stores the expected outputs of a period.
func (a *aggregateCluster) storeExpected(period writePeriod) {
	a.t.Helper()
	pods, pages := a.listCollectedPages()

	var series []prompb.TimeSeries
	for at := period.from; !at.After(period.to); at = at.Add(a.interval) {
		cut := at.Add(-a.delay - time.Millisecond)
		live := a.findLivePods(cut)

		services := map[string]shopValues{}
		for _, p := range pods {
			rounds, last := countRounds(pages[p.name], cut)
			v := services[p.service]
			v.addRounds(&p, rounds)
			if p.isPushed || live[p.name] {
				v.queueLength += last.queueLength
			}
			services[p.service] = v
		}

		for service, v := range services {
			series = append(series, v.buildSeries(at, "job", "expected", "service", service)...)
		}
	}
	check(a.t, encodeWriteRequest(series).post(a.prometheus.url+"/api/v1/write"))
}

// checkQuery fails the test unless an expression has the same results for the outputs and for the
// expected series, at each write of a period. JOB stands for the matcher that selects either.
func (a *aggregateCluster) checkQuery(expr string, period writePeriod) {
	a.t.Helper()
	query := func(job string) []string {
		matrix := a.queryRange(strings.ReplaceAll(expr, "JOB", fmt.Sprintf("job=%q", job)), period, a.interval)
		return strings.Split(matrix.String(), "\n")
	}

	got, want := query("shop"), query("expected")
	if len(want) <= shopServices {
		a.t.Errorf("%s has too few results: %q", expr, want)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		a.t.Errorf("%s (-want +got):\n%.1500s", expr, diff)
	}
}

// checkWrites fails the test unless each write of a period has exactly the expected values, summed
// over all runs so far, and each output has one current run.
func (a *aggregateCluster) checkWrites(period writePeriod) {
	a.t.Helper()
	a.awaitWrite(period.to)
	a.storeExpected(period)

	for _, name := range shopCounters {
		a.checkQuery("sum by (service, le) (last_over_time("+name+"{JOB}[1h]))", period)
		a.checkQuery("count by (service, le) ("+name+"{JOB})", period)
	}
	a.checkQuery("sum by (service) (last_over_time(shop_queue_length{JOB}[1s]))", period)

	for _, name := range []string{"shop_classic_seconds_bucket", "shop_native_seconds"} {
		a.checkQuery("histogram_quantile(0.6, sum by (service, le) (last_over_time("+name+"{JOB}[1h])))", period)
	}
}

// checkSingleRun is like checkWrites for a period before which no run has ended. Rates agree then, too.
func (a *aggregateCluster) checkSingleRun(period writePeriod) {
	a.t.Helper()
	a.checkWrites(period)
	for _, name := range shopCounters {
		a.checkQuery("count by (service, le) (last_over_time("+name+"{JOB}[1h]))", period)
	}

	window := 3 * a.interval
	period.from = period.from.Add(window)
	formatRate := func(name string) string {
		return fmt.Sprintf("sum by (service, le) (rate(%s{JOB}[%dms]))", name, window.Milliseconds())
	}
	a.checkQuery(formatRate("shop_requests_total"), period)
	a.checkQuery("histogram_quantile(0.6, "+formatRate("shop_classic_seconds_bucket")+")", period)
	a.checkQuery("histogram_quantile(0.6, "+formatRate("shop_native_seconds")+")", period)
}

// checkOutputsMatch fails the test unless the ratios of different metrics have a result for each service.
func (a *aggregateCluster) checkOutputsMatch() {
	a.t.Helper()
	for _, divisor := range []string{"shop_classic_seconds_count", "histogram_count(shop_native_seconds)"} {
		if got := a.queryNumber(`count(shop_requests_total{job="shop"} / ` + divisor + ")"); got != shopServices {
			a.t.Errorf("the ratio to %s has %v results; want %d", divisor, got, shopServices)
		}
	}
}

func (a *aggregateCluster) checkNoOutputFalls() {
	a.t.Helper()
	for _, name := range shopCounters {
		if list := a.prometheus.query("resets(" + name + `{instance=~"aggregated.*"}[1h]) > 0`); len(list) > 0 {
			a.t.Errorf("outputs of %s have fallen: %s", name, joinFirstFew(list))
		}
	}
}

// checkNoRawSeries also finds series that have only a staleness marker.
func (a *aggregateCluster) checkNoRawSeries() {
	a.t.Helper()
	var raw []model.Metric
	a.fetchData("series", url.Values{"match[]": {"{" + shopInputs + `, instance!~"aggregated.*"}`}}, &raw)
	if len(raw) > 0 {
		a.t.Errorf("Prometheus has %d raw series, such as %s", len(raw), raw[0])
	}
}
