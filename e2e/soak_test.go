package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/receivers/prom"
	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

var (
	soak     = flag.Duration("soak", 30*time.Second, "how long faults last in TestSoak…; the whole soak takes 10m")
	soakSeed = flag.Uint64("soak-seed", 1, "decides what happens in TestSoak…; 0: something new each time")
	soakWith = flag.String("soak-with", "outages,refusals,kills", "the faults of TestSoak…; empty: none")
)

// soakReceivers are the receivers that a soak writes to.
var soakReceivers = []struct {
	name     string
	kind     receivers.Kind
	database bool // in Prometheus' own database
	version  int  // of remote write
}{
	{"prometheus", receivers.Prometheus, true, 1},
	{"prometheus-2.0", receivers.Prometheus, true, 2},
	{"mimir", receivers.Mimir, false, 1},
}

// Every sample that the receiver would accept arrives, despite failed requests, rejected series and
// kills.
func TestSoakLosesNoAcceptableSamples(t *testing.T) {
	for i, to := range soakReceivers {
		t.Run(to.name, func(t *testing.T) {
			t.Parallel()
			s := newSoak(t, i)
			s.d.start()
			s.injectFaults(cmp.Or(*soakSeed, uint64(time.Now().UnixNano())))
			s.awaitBacklog()
			s.d.checkLeakedGoroutines()
			s.d.stop()
			s.deliverDivertedSeries()
			s.checkAllSamples()
		})
	}
}

// A fifth of the series is always rejected for its labels. After the first minute that adds at most
// half to the number of requests.
func TestSoakSteadyRejectionCostsFewRequests(t *testing.T) {
	testenv.RequireLong(t) // metrics/remotewrite checks the same in virtual time
	for i, to := range soakReceivers {
		t.Run(to.name, func(t *testing.T) {
			t.Parallel()
			plain, rejecting := newSoak(t, i), newSoak(t, i)
			if isFaultEnabled("refusals") {
				rejecting.receiver.Reject(receivers.Rejection{Series: selectSeries(cmp.Or(*soakSeed, 1), 20), Cause: receivers.BadLabel})
			}
			plain.d.start()
			rejecting.d.start()
			plain.wait(time.Minute)
			from := time.Now()
			plain.wait(max(20*time.Second, *soak/2))
			until := time.Now()
			for _, s := range []*soakRun{plain, rejecting} {
				s.awaitBacklog()
				s.d.stop()
				s.checkAllSamples()
			}
			want, got := plain.receiver.Requests(from, until), rejecting.receiver.Requests(from, until)
			t.Logf("%d requests in %s, and %d without rejections; by minute %v and %v", got,
				until.Sub(from).Round(time.Second), want, rejecting.receiver.PerMinute(), plain.receiver.PerMinute())
			if want == 0 || got*2 > want*3 {
				t.Errorf("%d requests, and %d without rejections: more than half as many again", got, want)
			}
		})
	}
}

// A soakRun has a divvy, targets that record their scrapes, and a receiver that tracks which
// samples it would accept.
type soakRun struct {
	*fixture
	d        *divvy
	targets  []*countingTarget
	receiver *receivers.Receiver
	server   *receivers.Server
	db       *prom.DB // nil: the receiver keeps samples in memory
	killed   []killWindow
	recovery time.Duration // see receivers.Rejection
	writer   string        // the part of the configuration that scrapes nothing
}

// A killWindow is the period around a kill in which scrapes may be lost.
type killWindow struct{ from, until time.Time }

const (
	soakTargets = 4 // every other one is scraped each second, the rest every two seconds
	soakSeries  = 250
)

// smallRequests splits a backlog of seconds into several requests with several scrapes each, as the
// defaults do with a backlog of an hour.
const smallRequests = "    queue_config {\n      max_samples_per_send = 1500\n    }\n"

// newSoak prepares a soak with soakReceivers[i], which initially accepts all series.
func newSoak(t *testing.T, i int) *soakRun {
	t.Helper()
	to := soakReceivers[i]
	s := &soakRun{fixture: newFixture(t, testbed.FleetConfig{Series: 1})}
	s.stopReceiver() // another receiver takes that port
	cfg := receivers.Config{Kind: to.kind}
	if to.database {
		var err error
		if s.db, err = prom.Open(t.TempDir()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.db.Close() })
		cfg.Store = s.db
	}
	s.receiver = receivers.New(cfg)
	var err error
	if s.server, err = receivers.Serve(s.host+":29009", s.receiver); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.server.Close() })

	s.d = s.newDivvy()
	s.d.args = []string{"--stability.level=experimental"}
	var config strings.Builder
	for n := range soakTargets {
		config.WriteString(s.startTarget(n))
	}

	endpoint := smallRequests
	if to.version == 2 {
		endpoint += "    protobuf_message = \"io.prometheus.write.v2.Request\"\n"
	}
	s.recovery = to.kind.FindRecovery(to.version)
	s.writer = fmt.Sprintf("prometheus.remote_write \"sink\" {\n%s}\n", s.formatEndpoint(29009, endpoint))
	s.d.configure(config.String() + s.writer)
	return s
}

// startTarget serves the n-th target and returns the component that scrapes it.
func (s *soakRun) startTarget(n int) string {
	c := newCountingTarget(fmt.Sprintf("t%d", n))
	server := s.serve(fmt.Sprintf("%s:%d", s.host, 29200+n), c)
	s.t.Cleanup(func() { server.Close() })
	s.targets = append(s.targets, c)
	return fmt.Sprintf(`prometheus.scrape %q {
  targets         = [{"__address__" = %q, "instance" = %q}]
  job_name        = "soak"
  scrape_interval = "%ds"
  scrape_timeout  = "900ms"
  forward_to      = [prometheus.remote_write.sink.receiver]
}
`, c.name, server.Addr(), c.name, 1+n%2)
}

// selectSeries returns a predicate for a percentage of the series, chosen by seed. It never selects
// the series that identifies scrapes.
func selectSeries(seed uint64, percent int) func(series string) bool {
	return func(series string) bool {
		h := fnv.New64a()
		fmt.Fprint(h, seed, series)
		return h.Sum64()%100 < uint64(percent) && strings.Contains(series, `__name__="soak"`)
	}
}

// planRejections returns the rejections for a soak that starts now. Some series are always
// rejected, others for a sixth to a third of the soak, and one series temporarily makes whole
// requests fail.
func (s *soakRun) planRejections(rnd *rand.Rand) (list []receivers.Rejection) {
	causes := []receivers.Cause{"", receivers.Duplicate}
	for i := range 2 + int(*soak/time.Minute) {
		f := receivers.Rejection{Series: selectSeries(rnd.Uint64(), 1+rnd.IntN(20)), Cause: causes[rnd.IntN(len(causes))]}
		if i > 0 {
			f.From = time.Now().Add(time.Duration(rnd.Int64N(int64(*soak * 2 / 3))))
			f.Until = f.From.Add(*soak/6 + time.Duration(rnd.Int64N(int64(*soak/6))))
			f.Recovery = s.recovery
		}
		list = append(list, f)
	}
	poison := fmt.Sprintf(`n="%03d"`, rnd.IntN(soakSeries))
	from := time.Now().Add(time.Duration(rnd.Int64N(int64(*soak / 2))))
	return append(list, receivers.Rejection{Cause: receivers.Crash, From: from, Until: from.Add(*soak / 8),
		Series: func(series string) bool { return strings.Contains(series, poison) && strings.Contains(series, `"t0"`) }})
}

// isFaultEnabled reports whether -soak-with lists a type of fault.
func isFaultEnabled(what string) bool { return slices.Contains(strings.Split(*soakWith, ","), what) }

// injectFaults runs the outages, rejections and kills that seed determines. It returns when the
// receiver is healthy again.
func (s *soakRun) injectFaults(seed uint64) {
	s.t.Helper()
	s.t.Logf("to reproduce: -soak-seed=%d -soak=%s -soak-with=%s", seed, *soak, *soakWith)
	rnd := rand.New(rand.NewPCG(seed, 1))
	start := time.Now()
	for _, f := range s.planRejections(rnd) {
		if isFaultEnabled("refusals") {
			when := "always"
			if !f.From.IsZero() {
				when = f.From.Format("15:04:05.000") + " until " + f.Until.Format("15:04:05.000")
			}
			s.t.Logf("%s some series are rejected, cause: %s", when, cmp.Or(f.Cause, "default"))
			s.receiver.Reject(f)
		}
	}
	kills := s.planKills(start, rnd)
	end := start
	for _, step := range receivers.Script(seed, *soak) {
		if isFaultEnabled("outages") {
			s.t.Logf("%s for %s: %+v", time.Now().Format("15:04:05.000"), step.For.Round(time.Millisecond), step.Fault)
			if err := s.server.SetFault(step.Fault); err != nil {
				s.t.Fatal(err)
			}
		}
		end = end.Add(step.For)
		for len(kills) > 0 && kills[0].Before(end) {
			s.wait(time.Until(kills[0]))
			at := s.d.kill()
			s.t.Logf("%s killed", at.Format("15:04:05.000"))
			s.killed = append(s.killed, killWindow{at.Add(-commitLag), time.Now()})
			s.d.start()
			kills = kills[1:]
		}
		s.wait(time.Until(end))
	}
}

// planKills returns the sorted kill times: two, plus two per minute.
func (s *soakRun) planKills(start time.Time, rnd *rand.Rand) (list []time.Time) {
	if !isFaultEnabled("kills") {
		return nil
	}
	for range 2 + int(*soak/(30*time.Second)) {
		list = append(list, start.Add(time.Duration(rnd.Int64N(int64(*soak)))))
	}
	slices.SortFunc(list, time.Time.Compare)
	return list
}

// progressTimeout is how long a soak waits without progress. It is long because a sender may retry
// a failing series only rarely.
const progressTimeout = 90 * time.Second

// awaitBacklog waits until all acceptable samples served so far have arrived, or until
// progressTimeout passes without progress.
func (s *soakRun) awaitBacklog() {
	s.t.Helper()
	before := time.Now()
	least, since := len(s.findLostSamples(before)), time.Now()
	for least > 0 && time.Since(since) < progressTimeout {
		s.wait(time.Second)
		if n := len(s.findLostSamples(before)); n < least {
			least, since = n, time.Now()
		}
	}
	s.t.Logf("%s after the last fault %d samples are missing", time.Since(before).Round(time.Second), least)
}

// deliverDivertedSeries runs the writer alone if samples are missing after a stop. A stop may leave
// the side queue of a failing series on disk for the next process.
func (s *soakRun) deliverDivertedSeries() {
	s.t.Helper()
	missing := len(s.findLostSamples(time.Now()))
	if missing == 0 {
		return
	}
	s.t.Logf("%d samples are missing after the stop, and must be on disk", missing)

	s.d.configure(s.writer)
	s.d.start()
	s.awaitBacklog()
	s.d.stop()
}

// A lostSample is a missing sample that a target served and the receiver would accept.
type lostSample struct {
	target, series string
	seq            int
	at             time.Time // when it was served
	t              int64     // timestamp in Unix milliseconds
}

// findLostSamples returns the acceptable samples served before the given time that the receiver
// lacks. It omits scrapes lost to a kill or a timeout.
func (s *soakRun) findLostSamples(before time.Time) (lost []lostSample) {
	for _, c := range s.targets {
		times := s.findScrapeTimes(c, 1)
		for _, scrape := range c.listUnresolved(before) {
			t, offered := times[scrape.seq]
			if !offered && s.isLossTolerated(c, scrape.at) {
				c.markResolved(scrape.seq)
				continue
			}
			if !offered { // the scrape may have been sent without its first series
				times = s.findScrapeTimes(c, len(c.series))
				if t, offered = times[scrape.seq]; !offered {
					t = scrape.at.UnixMilli()
				}
			}
			n := len(lost)
			for _, series := range c.series {
				if s.receiver.Written(series, t) == 0 && s.receiver.IsExpected(series, t) {
					lost = append(lost, lostSample{c.name, series, scrape.seq, scrape.at, t})
				}
			}
			if len(lost) == n {
				c.markResolved(scrape.seq)
			}
		}
	}
	return lost
}

// findScrapeTimes returns the timestamps of the scrapes that were sent to the receiver, by sequence
// number. It reads the first n series of c.
func (s *soakRun) findScrapeTimes(c *countingTarget, n int) map[int]int64 {
	times := map[int]int64{}
	for _, series := range c.series[:n] {
		for _, p := range s.receiver.Samples(series) {
			times[int(p.V)] = p.T
		}
	}
	return times
}

// isLossTolerated reports whether the scrape that c served at the given time may be missing: the
// process was killed, or the scrape timed out and an up of 0 arrived instead.
func (s *soakRun) isLossTolerated(c *countingTarget, at time.Time) bool {
	if slices.ContainsFunc(s.killed, func(k killWindow) bool { return at.After(k.from) && at.Before(k.until) }) {
		return true
	}
	up := labels.FromStrings("__name__", "up", "instance", c.name, "job", "soak").String()
	for _, p := range s.receiver.Samples(up) {
		late := at.Sub(time.UnixMilli(p.T))
		if p.V == 0 && late > -100*time.Millisecond && late < maxSchedulingDelay && !c.late[p.T] {
			c.late[p.T] = true // each up of 0 accounts for one scrape
			return true
		}
	}
	return false
}

// checkAllSamples fails the test if a sample is missing, and logs the totals.
func (s *soakRun) checkAllSamples() {
	s.t.Helper()
	lost := s.findLostSamples(time.Now())
	served := 0
	written := 0
	repeated := 0
	for _, c := range s.targets {
		served += c.seq * len(c.series)
		for _, series := range c.series {
			for _, p := range s.receiver.Samples(series) {
				written += min(p.Written, 1)
				repeated += max(p.Written-1, 0)
			}
		}
	}
	s.t.Logf("%d samples served, %d written, %d of them again; requests by minute %v, responses %v; %d kills",
		served, written, repeated, s.receiver.PerMinute(), s.receiver.Responses(), len(s.killed))
	if served == 0 || written == 0 {
		s.t.Error("no samples were scraped or received, so the test is ineffective")
	}
	if len(lost) > 0 {
		s.t.Errorf("%d samples are missing that the receiver would accept: %s", len(lost), s.describeLosses(lost))
	}
	if s.db != nil {
		s.checkDatabase(written)
	}
}

// checkDatabase fails the test unless that many samples of the targets are in the database.
func (s *soakRun) checkDatabase(written int) {
	s.t.Helper()
	times, err := s.db.Times()
	if err != nil {
		s.t.Fatal(err)
	}
	n := 0
	for _, c := range s.targets {
		for _, series := range c.series {
			n += len(times[series])
		}
	}
	if n != written {
		s.t.Errorf("%d samples are in the database, %d were written", n, written)
	}
}

// describeLosses describes the first few incomplete scrapes.
func (s *soakRun) describeLosses(lost []lostSample) string {
	slices.SortStableFunc(lost, func(a, b lostSample) int { return a.at.Compare(b.at) })
	type scrape struct{ missing, sent int }
	scrapes, names := map[string]*scrape{}, []string{}
	for _, l := range lost {
		name := fmt.Sprintf("%s number %d of %s", l.target, l.seq, l.at.Format("15:04:05.000"))
		if scrapes[name] == nil {
			scrapes[name] = &scrape{}
			names = append(names, name)
		}
		scrapes[name].missing++
		if s.receiver.Offered(l.series, l.t) > 0 {
			scrapes[name].sent++
		}
	}
	text := fmt.Sprintf("of %d scrapes", len(names))
	for _, name := range names[:min(len(names), 12)] {
		text += fmt.Sprintf("\n%s: %d, of which %d were ever sent", name, scrapes[name].missing, scrapes[name].sent)
	}
	return text + "\nthe first is " + lost[0].series
}

// A countingTarget is a target whose series all have the number of the scrape as their value. It is
// safe for concurrent use.
type countingTarget struct {
	name   string
	series []string // label sets as the receiver formats them; the first is never rejected

	mu       sync.Mutex // guards the fields below
	seq      int
	served   []servedScrape
	resolved map[int]bool // scrapes that need no further check

	late map[int64]bool // timestamps of the up = 0 samples already counted; test goroutine only
}

type servedScrape struct {
	seq int
	at  time.Time
}

func newCountingTarget(name string) *countingTarget {
	c := &countingTarget{name: name, resolved: map[int]bool{}, late: map[int64]bool{}}
	c.series = append(c.series, labels.FromStrings("__name__", "soak_scrapes", "instance", name, "job", "soak").String())
	for n := range soakSeries - 1 {
		c.series = append(c.series, labels.FromStrings("__name__", "soak", "instance", name, "job", "soak", "n", fmt.Sprintf("%03d", n)).String())
	}
	return c
}

// ServeHTTP serves a scrape.
func (c *countingTarget) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	c.mu.Lock()
	c.seq++
	seq := c.seq
	c.mu.Unlock()
	var page strings.Builder
	fmt.Fprintf(&page, "soak_scrapes %d\n", seq)
	for n := range soakSeries - 1 {
		fmt.Fprintf(&page, "soak{n=\"%03d\"} %d\n", n, seq)
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	if _, err := w.Write([]byte(page.String())); err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.served = append(c.served, servedScrape{seq, time.Now()})
}

// listUnresolved returns the scrapes before the given time that may be incomplete.
func (c *countingTarget) listUnresolved(before time.Time) (list []servedScrape) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.served {
		if s.at.Before(before) && !c.resolved[s.seq] {
			list = append(list, s)
		}
	}
	return list
}

// markResolved excludes a scrape from further checks.
func (c *countingTarget) markResolved(seq int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resolved[seq] = true
}
