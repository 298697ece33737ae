package incidents

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const (
	maxDelay = 10 * time.Second // of the law

	interval       = 15 * time.Second
	healthyTargets = 5
	healthyRounds  = 2
	incidentRounds = 4
)

// A shape says where the failing series are.
type shape string

const (
	growth   shape = "growth"   // a healthy target gets new series
	churn    shape = "churn"    // the same, with other series in each round
	existing shape = "existing" // series that were accepted before, mostly in targets of their own
	tenant   shape = "tenant"   // all series of a second tenant
)

// An incident is one row of the table.
type incident struct {
	signal  signal
	fault   fault
	shape   shape
	failing int // series
	latency time.Duration
}

func (c incident) String() string {
	return fmt.Sprintf("%s/%s/%s/%d/%s", c.signal.name, c.fault.name, c.shape, c.failing, c.latency)
}

func TestFailureDelaysOtherDataByTenSecondsAtMost(t *testing.T) {
	for i, c := range listIncidents() {
		// The step is a prime, so that the rows of a quick run vary in every column.
		isSmall := c.failing <= 100 && (!c.signal.isSearched || c.fault.kind == lostRequest)
		isQuick := isSmall || (c.failing <= 3000 && i%7 == 0)
		if !testenv.Pick(isQuick, true) {
			continue
		}

		t.Run(c.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { c.check(t) })
		})
	}
}

func TestSlowResponseRepeatsOnlyRemoteWrite(t *testing.T) {
	for _, s := range signals {
		synctest.Test(t, func(t *testing.T) {
			r := newReceiver(fault{}, 50*time.Millisecond, s.isStrict)
			write := s.start(t, r)

			write([]item{{target: "a", name: "up", time: time.Now().UnixMilli()}})
			time.Sleep(interval)

			r.respondLate(9 * time.Second)
			write([]item{{target: "a", name: "up", time: time.Now().UnixMilli()}})
			time.Sleep(time.Minute)

			isRemoteWrite := s.version > 0
			if n := r.countRequests(); n == 0 || (n > 1) != isRemoteWrite {
				t.Errorf("%s: %d requests for one item", s.name, n)
			}
		})
	}
}

func TestRateLimitOfOverADayLosesNothing(t *testing.T) {
	f := func(s signal, text string) {
		synctest.Test(t, func(t *testing.T) {
			r := newReceiver(fault{reply: receivers.Reply{Status: 429, Text: text, RetryAfter: time.Hour}}, 0, s.isStrict)
			write := s.start(t, r)
			r.beginIncident()

			limited := []item{{target: "a", name: failingName, time: time.Now().UnixMilli()}}
			write(limited)
			time.Sleep(time.Minute)
			write([]item{{target: "b", name: "up", time: time.Now().UnixMilli()}})
			time.Sleep(writer.QuarantineRetention + 2*time.Hour)

			r.setFailing(func(item) bool { return false })
			time.Sleep(2 * time.Hour)
			if missing, _ := r.measure(limited); missing > 0 {
				t.Errorf("%s, %q: the item is lost", s.name, text)
			}
		})
	}

	f(profileSignal, "push rate limit exceeded")
	f(records, "Per stream rate limit exceeded")
}

// explainAbsence returns why a signal has no fault of a kind, or "".
func explainAbsence(s signal, kind faultKind) string {
	isLog := s.name == lines.name || s.name == records.name
	switch {
	case kind == seriesRate && !isLog:
		return "only Loki limits the rate of a stream"
	case kind == seriesLimit && s.name == spans.name:
		return "spans have no series"
	case kind == failingTenant && s.name == profileSignal.name:
		return "an endpoint of pyroscope.write has one tenant"
	}
	return ""
}

func TestTableHasEachKindOfFaultForEachSignal(t *testing.T) {
	rows := listIncidents()
	for _, s := range signals {
		for _, kind := range faultKinds {
			hasRow := slices.ContainsFunc(rows, func(c incident) bool { return c.signal.name == s.name && c.fault.kind == kind })
			if reason := explainAbsence(s, kind); hasRow == (reason != "") {
				t.Errorf("%s, %s: row %t, reason %q; want one of them", s.name, kind, hasRow, reason)
			}
		}
	}
}

func listIncidents() (list []incident) {
	add := func(s signal, f fault, sizes []int, shapes ...shape) {
		for _, shape := range shapes {
			for _, failing := range sizes {
				for _, latency := range []time.Duration{50 * time.Millisecond, 500 * time.Millisecond} {
					list = append(list, incident{s, f, shape, failing, latency})
				}
			}
		}
	}

	few := []int{1, 100}
	some := []int{1, 100, 3000}
	many := []int{1, 100, 3000, 100_000}

	for _, s := range []signal{samples1, samples2} {
		for _, kind := range receivers.Kinds {
			// These two receivers cover both ways to reject a request.
			sizes := some
			if s.name == samples1.name && (kind.Name == "prometheus" || kind.Name == "mimir") {
				sizes = many
			}

			add(s, rejectAs(kind, receivers.BadLabel, s), sizes, growth, churn)
			add(s, rejectAs(kind, receivers.OutOfOrder, s), sizes, existing)
			add(s, rejectAs(kind, receivers.OutOfBounds, s), some, growth, existing)
			if kind.Name != "thanos" { // at its limit it accepts no data of the tenant
				add(s, rejectAs(kind, receivers.SeriesLimit, s), sizes, growth, churn)
			}
		}
	}
	add(samples1, unknownText, many, growth, churn, existing)
	add(samples1, internalError, many, growth, churn, existing)

	add(lines, streamLimit, many, growth, churn)
	add(lines, streamRate, []int{1, 10}, growth, existing)
	add(lines, invalidStream, few, growth, churn)
	add(lines, internalError, few, growth, churn, existing)
	add(lines, tooOld, few, existing)
	for _, s := range []signal{spans, records, points, profileSignal} {
		add(s, internalError, few, existing)
		add(s, unknownText, few, existing)
		add(s, tooOld, few, existing)
	}

	add(samples2, internalError, few, existing)
	add(records, streamLimit, few, growth, existing)
	add(records, streamRate, few, existing)
	add(points, activeSeries, few, growth, existing)
	add(profileSignal, activeSeries, few, growth, existing)
	for _, s := range signals {
		add(s, oneHang, few, existing)
	}

	for _, f := range tenantFaults {
		f.kind = failingTenant
		add(samples1, f, []int{1, 3000, 100_000}, tenant)
		add(lines, f, []int{1, 3000, 100_000}, tenant)
		for _, s := range []signal{samples2, spans, records, points} {
			add(s, f, some, tenant)
		}
	}
	return list
}

// check plays the incident, and asserts the age of the healthy items, their completeness, the number
// of requests and the reported losses.
func (c incident) check(t *testing.T) {
	r := newReceiver(c.fault, c.latency, c.signal.isStrict)
	write := c.signal.start(t, r)

	var all, healthy []item
	batches := 0
	for round := range healthyRounds + incidentRounds {
		if round == healthyRounds {
			r.beginIncident()
			batches = 0
		}

		for target := range healthyTargets {
			for _, scrape := range c.scrape(round, target) {
				write(scrape)
				batches += c.signal.countRequests(len(scrape))
				all = append(all, scrape...)
				healthy = append(healthy, slices.DeleteFunc(scrape, item.isFailing)...)
			}
			time.Sleep(interval / healthyTargets)
		}
	}

	usualAge := time.Second + c.latency
	if c.shape == tenant {
		usualAge += c.signal.tenantWait
	}

	// A repeat before the timeout could double the items.
	allowedDelay := maxDelay
	if c.fault.kind == lostRequest && c.signal.hangWait > 0 {
		allowedDelay = c.signal.hangWait + 2*c.latency
	}
	time.Sleep(allowedDelay + usualAge)

	missing, age := r.measure(healthy)
	requests, maxRequests := r.countRequests(), c.findMaxRequests(batches)
	if missing > 0 || age > usualAge+allowedDelay || requests > maxRequests {
		t.Errorf("%d of %d healthy items are missing, the others were up to %s old; %d requests, want at most %d",
			missing, len(healthy), age, requests, maxRequests)
	}

	lost := 0
	if c.fault.kind.isLoss() {
		lost, _ = r.measure(all)
	}
	if n := r.countReported(); n > lost || n < min(lost, 1) {
		t.Errorf("%d items are lost, and %d are reported; want a lower bound that is not 0", lost, n)
	}
}

// findMaxRequests returns the limit for an incident whose data usually needs that many requests.
func (c incident) findMaxRequests(usual int) int {
	const (
		retries  = 200  // of the failing data, in the minute of the incident
		oneFault = 40   // requests to find one series in a full request
		budget   = 2000 // of all searches
	)

	switch {
	case c.fault.isFinal:
		return 2 * usual
	case c.shape == tenant:
		return 2*usual + retries
	}
	return 3*usual + retries + min(budget, incidentRounds*oneFault*c.failing)
}

// scrape returns the items of a healthy target, and of the failing targets that are due with it.
func (c incident) scrape(round, target int) (scrapes [][]item) {
	now := time.Now().UnixMilli()
	newItems := func(tenant, target, name string, from, to int) (list []item) {
		for id := from; id < to; id++ {
			list = append(list, item{tenant: tenant, target: target, name: name, id: id, time: now})
		}
		return list
	}

	good, name := "", strconv.Itoa(target)
	if c.shape == tenant {
		good = "good"
	}
	own := newItems(good, name, "requests", 0, c.signal.healthySeries)

	switch {
	case target > 0:
	case c.shape == tenant:
		scrapes = append(scrapes, newItems("bad", name, failingName, 0, c.failing))
	case c.shape == existing && c.failing == 1 && c.signal.isSearched:
		own = append(own, newItems(good, name, failingName, 0, 1)...)
	case c.shape == existing:
		const targetSize = 1000
		for from := 0; from < c.failing; from += targetSize {
			scrapes = append(scrapes, newItems(good, fmt.Sprint("from", from), failingName, from, min(c.failing, from+targetSize)))
		}
	case round < healthyRounds:
	case c.shape == growth:
		own = append(own, newItems(good, name, failingName, 0, c.failing)...)
	case c.shape == churn:
		own = append(own, newItems(good, name, failingName, round*c.failing, (round+1)*c.failing)...)
	}

	// The report of a scrape waits behind all its series.
	return append(scrapes, append(own, newItems(good, name, "up", 0, 1)...))
}
