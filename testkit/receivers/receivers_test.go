package receivers_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/receivers/prom"
)

// parsePoint reads "a 10" or "a 10 2" (a series, a time and a value), and "a 10 e" (an exemplar).
func parsePoint(text string) receivers.Point {
	f := strings.Fields(text)
	p := receivers.Point{Series: fmt.Sprintf(`{__name__="m", id="%s"}`, f[0]), V: 1}
	fmt.Sscan(f[1], &p.T)
	if len(f) > 2 && f[2] == "e" {
		p.Exemplar = `{trace="x"}`
	} else if len(f) > 2 {
		fmt.Sscan(f[2], &p.V)
	}
	return p
}

// parsePoints parses comma-separated points.
func parsePoints(text string) (list []receivers.Point) {
	for t := range strings.SplitSeq(text, ",") {
		list = append(list, parsePoint(t))
	}
	return list
}

// formatWritten formats the written samples of a receiver as "a 10×2, b 10".
func formatWritten(r *receivers.Receiver) string {
	var all []string
	for _, series := range r.Series() {
		for _, s := range r.Samples(series) {
			name := strings.TrimSuffix(strings.TrimPrefix(series, `{__name__="m", id="`), `"}`)
			switch {
			case s.Written == 1:
				all = append(all, fmt.Sprint(name, " ", s.T))
			case s.Written > 1:
				all = append(all, fmt.Sprint(name, " ", s.T, "×", s.Written))
			}
		}
	}
	return strings.Join(all, ", ")
}

func matchID(id string) func(string) bool {
	return func(series string) bool { return strings.Contains(series, `id="`+id+`"`) }
}

// Given a partly invalid request, each kind writes the same points and returns the same response as
// the real receiver.
func TestKindsBehaveLikeRealReceivers(t *testing.T) {
	f := func(kind receivers.Kind, version int, request string, status int, text, want string) {
		t.Helper()
		r := receivers.New(receivers.Config{Kind: kind, Rejections: []receivers.Rejection{{Series: matchID("bad")}}, Series: 3})
		if reply := r.Write(receivers.Request{Version: version, Points: parsePoints("a 10, b 10")}); !reply.OK() {
			t.Fatalf("%s rejects a valid request: %+v", kind.Name, reply)
		}
		reply := r.Write(receivers.Request{Version: version, Points: parsePoints(request)})
		if reply.Status != status || !strings.Contains(reply.Text, text) {
			t.Errorf("%s responds %d %q to %s; want %d %q", kind.Name, reply.Status, reply.Text, request, status, text)
		}
		if got := formatWritten(r); got != "a 10, b 10"+want {
			t.Errorf("%s has %s after %s; want a 10, b 10%s", kind.Name, got, request, want)
		}
	}
	f(receivers.Prometheus, 1, "a 20, b 5, c 20", 400, "out of order sample", "")
	f(receivers.Prometheus, 1, "a 20, bad 20, b 20", 400, "out of order sample", "")
	f(receivers.Prometheus, 1, "a 10 2", 400, "duplicate sample", "")
	f(receivers.Prometheus, 2, "b 5, c 20, bad 20", 400, `out of order sample for series {__name__="m", id="b"}`+"\n", ", c 20")
	f(receivers.Mimir, 1, "b 5, bad 20, c 20", 400, "err-mimir-sample-out-of-order", ", c 20")
	f(receivers.Mimir, 1, "bad 20, b 5, c 20", 400, "err-mimir-label-value-too-long", ", c 20")
	f(receivers.Mimir, 1, "c 20, d 20", 400, "err-mimir-max-series-per-user", ", c 20")
	f(receivers.Cortex, 1, "b 5, c 20", 400, `err: out of order sample. timestamp=1970-01-01T00:00:00.005Z, series={__name__="m", id="b"}`, ", c 20")
	f(receivers.Amazon, 1, "c 20, d 20", 429, "per-user series limit", ", c 20")
	f(receivers.Thanos, 1, "b 5, c 20, b 4", 409, "add 2 samples: out of order sample", ", c 20")
}

// Prometheus writes the valid part of a version 2 request and reports the counts.
func TestVersion2IsWrittenInPart(t *testing.T) {
	r := receivers.New(receivers.Config{Rejections: []receivers.Rejection{{Series: matchID("bad")}}})
	reply := r.Write(receivers.Request{Version: 2, Points: parsePoints("a 20, bad 20, b 20, b 20 e")})
	if want := (receivers.Written{Samples: 2, Exemplars: 1}); reply.Status != 400 || reply.Written != want {
		t.Errorf("got %+v; want 400 and %+v", reply, want)
	}
	if got := formatWritten(r); got != "a 20, b 20" {
		t.Errorf("written: %s", got)
	}
}

// A late exemplar never causes a sample to be dropped. Prometheus reports it only in version 2.
func TestLateExemplarDoesNotDropSamples(t *testing.T) {
	f := func(kind receivers.Kind, version, status int) {
		t.Helper()
		r := receivers.New(receivers.Config{Kind: kind})
		r.Write(receivers.Request{Version: version, Points: parsePoints("a 10, a 10 e")})
		if reply := r.Write(receivers.Request{Version: version, Points: parsePoints("a 20, a 5 e")}); reply.Status != status {
			t.Errorf("%s, version %d, responds %+v; want %d", kind.Name, version, reply, status)
		}
		if got := formatWritten(r); got != "a 10, a 20" {
			t.Errorf("%s, version %d, has %s", kind.Name, version, got)
		}
	}
	f(receivers.Prometheus, 1, 204)
	f(receivers.Prometheus, 2, 400)
	f(receivers.Mimir, 1, 400)
	f(receivers.Thanos, 1, 409)
}

// In every kind, a series that causes a server error fails the whole request.
func TestCrashWritesNothing(t *testing.T) {
	for _, kind := range receivers.Kinds {
		r := receivers.New(receivers.Config{Kind: kind, Rejections: []receivers.Rejection{{Series: matchID("bad"), Cause: receivers.Crash}}})
		if reply := r.Write(receivers.Request{Version: 1, Points: parsePoints("a 20, bad 20")}); reply.Status != 500 || formatWritten(r) != "" {
			t.Errorf("%s responds %+v and has %q", kind.Name, reply, formatWritten(r))
		}
	}
}

func TestUnsupportedVersionIsRejected(t *testing.T) {
	f := func(supported, version, status int) {
		t.Helper()
		r := receivers.New(receivers.Config{OnlyVersion: supported})
		reply := r.Write(receivers.Request{Version: version, Points: parsePoints("a 10")})
		if reply.Status != status || reply.OK() != (formatWritten(r) == "a 10") {
			t.Errorf("a receiver of version %d responds %+v to %d and has %q; want %d", supported, reply, version, formatWritten(r), status)
		}
	}
	f(1, 1, 204)
	f(1, 2, 400)
	f(2, 1, 415)
	f(2, 2, 204)
}

// A fault occurs before or after the write, as with a real gateway.
func TestFaultsApplyBeforeOrAfterWrite(t *testing.T) {
	f := func(fault receivers.Fault, bytes int, statuses, want string) {
		t.Helper()
		r := receivers.New(receivers.Config{})
		r.SetFault(fault)
		var got []string
		for i := range 4 {
			got = append(got, fmt.Sprint(r.Write(receivers.Request{Version: 1, Bytes: bytes, Points: parsePoints(fmt.Sprintf("a %d", i))}).Status))
		}
		if strings.Join(got, " ") != statuses || formatWritten(r) != want {
			t.Errorf("%+v: statuses %v, written %s; want %s and %s", fault, got, formatWritten(r), statuses, want)
		}
	}
	f(receivers.Fault{}, 100, "204 204 204 204", "a 0, a 1, a 2, a 3")
	f(receivers.Fault{Down: true}, 100, "0 0 0 0", "")
	f(receivers.Fault{Status: 503, Every: 2}, 100, "204 503 204 503", "a 0, a 2")
	f(receivers.Fault{LoseResponse: true, Status: 502, Every: 2}, 100, "204 502 204 502", "a 0, a 1, a 2, a 3")
	f(receivers.Fault{LoseResponse: true}, 100, "0 0 0 0", "a 0, a 1, a 2, a 3")
	f(receivers.Fault{MaxBytes: 99}, 100, "413 413 413 413", "")
	f(receivers.Fault{MaxBytes: 100}, 100, "204 204 204 204", "a 0, a 1, a 2, a 3")
}

// Repeated samples are counted, although a database stores them once.
func TestRepeatedWritesAreCounted(t *testing.T) {
	r := receivers.New(receivers.Config{})
	for range 3 {
		r.Write(receivers.Request{Version: 1, Points: parsePoints("a 10")})
	}
	if got := formatWritten(r); got != "a 10×3" {
		t.Errorf("written: %s", got)
	}
}

// A valid sample that was only sent together with an invalid one is expected. An invalid sample is
// not, nor is a sample that had not arrived when the rejection of its series started.
func TestSampleIsExpectedIfAcceptableAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from := time.Now().Add(10 * time.Second)
		until := from.Add(10 * time.Second)
		r := receivers.New(receivers.Config{Rejections: []receivers.Rejection{
			{Series: matchID("bad")}, {Series: matchID("now-and-then"), From: from, Until: until},
		}})
		at := func(id string, t time.Time) string { return fmt.Sprintf("%s %d", id, t.UnixMilli()) }
		write := func(text string) { r.Write(receivers.Request{Version: 1, Points: parsePoints(text)}) }
		f := func(series string, when time.Time, want bool) {
			t.Helper()
			if got := r.IsExpected(parsePoint(series+" 0").Series, when.UnixMilli()); got != want {
				t.Errorf("%s at %s is expected: %v; want %v", series, when.Format("05.000"), got, want)
			}
		}
		start := time.Now()
		write(at("now-and-then", start.Add(5*time.Second)))
		write(at("good", start) + "," + at("bad", start))
		time.Sleep(10 * time.Second)
		write(at("now-and-then", from) + "," + at("good", from))
		time.Sleep(10 * time.Second)
		write(at("now-and-then", until))

		f("good", start, true)
		f("never-seen", start, true)
		f("bad", start, false)
		f("now-and-then", start, true)                     // a newer sample had already arrived
		f("now-and-then", start.Add(6*time.Second), false) // still in flight
		f("now-and-then", until.Add(-time.Millisecond), false)
		f("now-and-then", until, true)
		var missing []string
		for _, s := range r.Missing() {
			missing = append(missing, s.Series)
		}
		if want := []string{parsePoint("good 0").Series, parsePoint("good 0").Series}; !slices.Equal(missing, want) {
			t.Errorf("missing: %v; want %v", missing, want)
		}
	})
}

// On a busy receiver, only the backlog of a long outage becomes too old. Samples that a sender lost
// before the outage are still expected.
func TestTooOldSampleIsNotExpected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := receivers.New(receivers.Config{Kind: receivers.Mimir, Busy: true, Window: time.Minute})
		start := time.Now()
		at := func(s int) int64 { return start.Add(time.Duration(s) * time.Second).UnixMilli() }
		send := func(s int) int {
			return r.Write(receivers.Request{Version: 1, Points: parsePoints(fmt.Sprintf("a %d", at(s)))}).Status
		}
		send(0)
		time.Sleep(10 * time.Second)
		send(10)
		time.Sleep(110 * time.Second)
		if got := []int{send(30), send(90)}; !slices.Equal(got, []int{400, 204}) {
			t.Errorf("statuses %v", got)
		}
		for s, want := range map[int]bool{5: true, 11: false, 59: false, 60: true, 91: true} {
			if got := r.IsExpected(parsePoint("a 0").Series, at(s)); got != want {
				t.Errorf("second %d is expected: %v; want %v", s, got, want)
			}
		}
	})
}

func TestSeriesOverLimitAreNotExpected(t *testing.T) {
	r := receivers.New(receivers.Config{Kind: receivers.Amazon, Series: 2})
	r.Write(receivers.Request{Version: 1, Points: parsePoints("a 1, b 1, c 1")})
	for id, want := range map[string]bool{"a": true, "b": true, "c": false, "d": false} {
		if got := r.IsExpected(parsePoint(id+" 0").Series, 2); got != want {
			t.Errorf("%s is expected: %v; want %v", id, got, want)
		}
	}
}

func TestThanosRejectsExistingSeriesAtItsLimit(t *testing.T) {
	r := receivers.New(receivers.Config{Kind: receivers.Thanos, Series: 2})
	r.Write(receivers.Request{Version: 1, Points: parsePoints("a 1, b 1, c 1")})

	reply := r.Write(receivers.Request{Version: 1, Points: parsePoints("a 2")})
	if reply.Status != 429 || reply.Text != "tenant is above active series limit" {
		t.Errorf("the response is %+v", reply)
	}
	if got := formatWritten(r); got != "a 1, b 1, c 1" || len(r.Missing()) != 1 {
		t.Errorf("the receiver has %s, and lacks %v", got, r.Missing())
	}
}

// The in-memory store responds like the Prometheus TSDB, and the ledger matches the contents of the
// TSDB.
func TestMemoryStoreMatchesTSDB(t *testing.T) {
	for _, version := range []int{1, 2} {
		for seed := range uint64(20) {
			compareWithTSDB(t, version, seed)
		}
	}
}

// compareWithTSDB writes the same random requests to both stores and compares the results.
func compareWithTSDB(t *testing.T, version int, seed uint64) {
	t.Helper()
	db, err := prom.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	memory, onDisk := receivers.New(receivers.Config{}), receivers.New(receivers.Config{Store: db})
	rnd := rand.New(rand.NewPCG(seed, 1))
	hour := time.Hour.Milliseconds()
	now := 100 * hour
	for range 200 {
		req := receivers.Request{Version: version}
		for range 1 + rnd.IntN(4) {
			req.Points = append(req.Points, receivers.Point{
				Series: fmt.Sprintf(`{__name__="m", id="%d"}`, rnd.IntN(5)),
				T:      now - []int64{0, 0, 0, 1, 2, hour, hour + 2}[rnd.IntN(7)], V: float64(rnd.IntN(2)),
			})
			if rnd.IntN(10) == 0 {
				req.Points = append(req.Points, receivers.Point{Series: req.Points[0].Series, T: now - int64(rnd.IntN(3)), Exemplar: `{trace="x"}`})
			}
		}
		now += int64(rnd.IntN(3))
		a, b := memory.Write(req), onDisk.Write(req)
		if a.Status != b.Status || a.Written != b.Written {
			t.Fatalf("seed %d, version %d: memory responds %+v, the database %+v to %+v", seed, version, a, b, req.Points)
		}
	}
	times, err := db.Times()
	if err != nil {
		t.Fatal(err)
	}
	recorded := map[string][]int64{}
	for _, series := range memory.Series() {
		for _, s := range memory.Samples(series) {
			if s.Written > 0 {
				recorded[series] = append(recorded[series], s.T)
			}
		}
	}
	if !maps.EqualFunc(times, recorded, slices.Equal[[]int64]) {
		t.Errorf("seed %d, version %d: the database has %v, the ledger %v", seed, version, times, recorded)
	}
}

// Equal seeds give equal scripts. A script has the requested length, contains every type of fault
// and ends without one.
func TestScriptIsDeterministic(t *testing.T) {
	for seed := range uint64(50) {
		steps := receivers.Script(seed, 10*time.Minute)
		if !slices.Equal(steps, receivers.Script(seed, 10*time.Minute)) {
			t.Fatalf("seed %d gives two scripts", seed)
		}
		var all time.Duration
		var down, lost, large, retryAfter bool
		for _, s := range steps {
			all += s.For
			down, lost = down || s.Fault.Down, lost || s.Fault.LoseResponse
			large, retryAfter = large || s.Fault.MaxBytes > 0, retryAfter || s.Fault.RetryAfter > 0
		}
		if last := steps[len(steps)-1].Fault; all != 10*time.Minute || last != (receivers.Fault{}) || !down || !lost || !large || !retryAfter {
			t.Errorf("seed %d lasts %s and ends with %+v: %+v", seed, all, last, steps)
		}
	}
}
