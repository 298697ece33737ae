package scrape

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func gzipBytes(b []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(b)
	_ = w.Close()
	return out.Bytes()
}

// staticHandler responds to every request with b.
func staticHandler(b []byte) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(b) })
}

// An invalid response is reported in the target's status, is not forwarded, and does not affect
// other targets.
func TestBadTargetsDoNotAffectOthers(t *testing.T) {
	var whole bytes.Buffer
	if err := newProfile(time.Now(), "goroutine", 7).WriteUncompressed(&whole); err != nil {
		t.Fatal(err)
	}
	gzipped := gzipBytes(whole.Bytes())
	drip := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			_, _ = w.Write([]byte{0})
			_ = http.NewResponseController(w).Flush()
			advanceTime(time.Second)
		}
	})
	endless := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for b := make([]byte, 64<<10); r.Context().Err() == nil; {
			if _, err := w.Write(b); err != nil {
				return
			}
		}
	})
	cut := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100000")
		_, _ = w.Write(gzipped)
	})
	bad := []struct {
		name, want string
		serve      http.Handler
	}{
		{"404", "404 Not Found", http.NotFoundHandler()},
		{"page", "it is text that begins with", staticHandler([]byte("<html><body>login</body></html>"))},
		{"text", "it is text that begins with", staticHandler([]byte("goroutine profile: total 7\n1 @ 0x4"))},
		{"empty", "profile is empty", staticHandler(nil)},
		{"noise", "not a profile", staticHandler(bytes.Repeat([]byte{0xff, 0x01}, 500))},
		{"truncated", "truncated", staticHandler(gzipped[:len(gzipped)-9])},
		{"half", "data is truncated", staticHandler(whole.Bytes()[:whole.Len()/2])},
		{"cut", "unexpected EOF", cut},
		{"bomb", "larger than allowed once", staticHandler(gzipBytes(make([]byte, 5<<20)))},
		{"endless", "larger than allowed", endless},
		{"drip", "goroutine", drip}, // alternates between a skipped slot and a timeout
	}
	small := func(c *Config) { c.Limits = Limits{Body: 1 << 20, Profile: 4 << 20} }
	runClusterWith(t, len(bad)+8, small, func(tc *testCluster) {
		start := time.Now()
		hosts := tc.hosts
		for i, x := range bad {
			p := tc.processes[hosts[i]]
			p.mu.Lock()
			p.override = x.serve
			p.mu.Unlock()
		}
		advanceTime(6 * interval)
		tc.hosts = hosts[len(bad):]
		tc.checkComplete(start, time.Now().Add(-2*interval), nil)
		for i, x := range bad {
			for _, kind := range []string{"goroutine", "process_cpu", "memory"} {
				for _, u := range tc.profilesOf(hosts[i], kind) {
					if u.at.After(start.Add(interval)) {
						t.Errorf("%s: forwarded: %+v", x.name, u)
					}
				}
			}
			got := tc.targetStatus(hosts[i])
			if got.Health != status.Down || !strings.Contains(got.Err, x.want) || !strings.Contains(got.Err, "goroutine") {
				t.Errorf("%s: %s, %q", x.name, got.Health, got.Err)
			}
		}
	})
}

// targetStatus returns the status of a host on its owner.
func (tc *testCluster) targetStatus(host string) status.Target {
	for _, target := range tc.nodes[tc.ownerOf(host)].pool.Targets() {
		if strings.Contains(target.URL, "//"+host) {
			return target
		}
	}
	return status.Target{}
}

func TestFailingTypeDoesNotAffectOthers(t *testing.T) {
	runClusterWith(t, 3, func(c *Config) {
		c.Types = append(c.Types, Type{Name: "mutex", Path: "/debug/pprof/mutex"}, Type{Name: "mine", Path: "/mine"})
	}, func(tc *testCluster) {
		start := time.Now()
		advanceTime(6 * interval)
		tc.checkComplete(start, time.Now().Add(-interval), nil)
		got := tc.targetStatus(tc.hosts[0])
		if got.Health != status.Down || !strings.HasPrefix(got.Err, "mutex, mine: server returned HTTP status 404") {
			t.Errorf("%s: %q", got.Health, got.Err)
		}
		costs := tc.nodes[tc.ownerOf(tc.hosts[0])].pool.Costs()
		if i := slices.IndexFunc(costs, func(c status.Cost) bool { return c.Key == got.Key }); i < 0 || costs[i].Memory <= 0 || costs[i].CPU <= 0 {
			t.Errorf("a target that fails in part costs nothing: %+v", costs)
		}
	})
}

// The timeout error includes the time limit.
func TestTimeoutIsReported(t *testing.T) {
	runClusterWith(t, 1, func(c *Config) { c.Types, c.Timeout = c.Types[1:2], 3*time.Second }, func(tc *testCluster) {
		p := tc.processes[tc.hosts[0]]
		p.mu.Lock()
		p.override = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		p.mu.Unlock()
		advanceTime(3 * interval)
		if got := tc.targetStatus(tc.hosts[0]); !strings.Contains(got.Err, "not done within 3s") {
			t.Errorf("%q", got.Err)
		}
	})
}

// A profile that takes longer than its interval causes the next slot to be skipped.
func TestProfileSlowerThanIntervalIsReported(t *testing.T) {
	runClusterWith(t, 1, func(c *Config) { c.Types = c.Types[1:2] }, func(tc *testCluster) {
		p := tc.processes[tc.hosts[0]]
		p.mu.Lock()
		p.override = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			advanceTime(17 * time.Second)
			_ = newProfile(time.Now(), "goroutine", 1).WriteUncompressed(w)
		})
		p.mu.Unlock()
		start := time.Now()
		advanceTime(4 * interval)
		list := tc.nodes[tc.ownerOf(tc.hosts[0])].pool.Scrapes(owner.TargetKey(tc.targets()[0]))
		reported := false
		for _, s := range list {
			reported = reported || (strings.Contains(s.Err, "slower than its interval") && s.Slot.After(start))
		}
		if n := len(tc.profilesOf(tc.hosts[0], "goroutine")); !reported || n < 3 || tc.sumMetric("divvy_profile_slots_missed_total") == 0 {
			t.Errorf("%d profiles; %v", n, list)
		}
	})
}

func TestNextDeltaCoversOutage(t *testing.T) {
	runCluster(t, 6, func(tc *testCluster) {
		start := time.Now()
		fail := func(h http.Handler) {
			for _, p := range tc.processes {
				p.mu.Lock()
				p.override = h
				p.mu.Unlock()
			}
		}
		advanceTime(2 * interval)
		fail(http.NotFoundHandler())
		tc.join("d") // the baseline moves while the targets are down
		advanceTime(2 * interval)
		fail(nil)
		advanceTime(4 * interval)
		for _, h := range tc.hosts {
			list, longest := tc.profilesOf(h, "memory"), time.Duration(0)
			for i, u := range list {
				longest = max(longest, u.duration)
				if (i > 0 && !u.at.Add(-u.duration).Equal(list[i-1].at)) || u.value != u.duration.Milliseconds() || (len(u.comments) > 0 && i > 0) {
					t.Errorf("%s: %+v does not follow %s", h, u, list[max(i-1, 0)].at)
				}
			}
			if longest < 3*interval || list[0].at.After(start) {
				t.Errorf("%s: longest delta is %s", h, longest)
			}
		}
	})
}

// A delta that the sink rejects is lost and counted; later deltas do not include it.
func TestRejectedProfilesAreLostAndCounted(t *testing.T) {
	runCluster(t, 3, func(tc *testCluster) {
		tc.mu.Lock()
		tc.sinkErr = errors.New("full")
		tc.mu.Unlock()
		advanceTime(interval)
		tc.mu.Lock()
		tc.sinkErr = nil
		tc.mu.Unlock()
		advanceTime(3 * interval)
		for _, h := range tc.hosts {
			for _, u := range tc.profilesOf(h, "memory") {
				if u.duration != interval || u.value != u.duration.Milliseconds() {
					t.Errorf("%s: %+v", h, u)
				}
			}
		}
		if tc.sumMetric("divvy_profile_slots_missed_total") < 6 {
			t.Error("nothing counted")
		}
	})
}

// A temporarily slow sink neither loses profiles nor delays requests.
func TestSlowReceiversDelayNoSlot(t *testing.T) {
	runCluster(t, 6, func(tc *testCluster) {
		start := time.Now()
		tc.mu.Lock()
		tc.stallUntil = start.Add(20 * time.Second)
		tc.mu.Unlock()
		advanceTime(8 * interval)
		for _, h := range tc.hosts {
			for _, kind := range []string{"goroutine", "process_cpu"} {
				list := tc.profilesOf(h, kind)
				for i := 1; i < len(list); i++ {
					if got := list[i].at.Sub(list[i-1].at); got != interval {
						t.Errorf("%s %s: %s between two profiles", h, kind, got)
					}
				}
			}
			list := tc.profilesOf(h, "memory")
			for i := 1; i < len(list); i++ {
				if !list[i].at.Add(-list[i].duration).Equal(list[i-1].at) {
					t.Errorf("%s: %+v does not follow %s", h, list[i], list[i-1].at)
				}
			}
		}
	})
}

func TestRestartedTargetIsCountedFromZero(t *testing.T) {
	runClusterWith(t, 1, func(c *Config) { c.Types = c.Types[:1] }, func(tc *testCluster) {
		p := tc.processes[tc.hosts[0]]
		started := time.Now()
		p.mu.Lock()
		p.started = started
		p.mu.Unlock()
		advanceTime(3 * interval)
		list := tc.profilesOf(tc.hosts[0], "memory")
		for _, u := range list {
			if since := u.at.Sub(started); since > 0 && since < interval && u.value != since.Milliseconds() {
				t.Errorf("after the restart: %+v; %s", u, since)
			}
		}
	})
}

func FuzzMessage(f *testing.F) {
	f.Add(handover.Encode([]handover.Message{{Kind: handover.Given, Key: 1, Part: "memory", Slot: time.Unix(1, 2), Hops: 1, Remark: "x"}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		decode := func(b []byte) ([]handover.Message, error) {
			messages, err := handover.Decode(b)
			for _, m := range messages {
				if _, err := decodeDeltaState(m); err != nil {
					return nil, err
				}
			}
			return messages, err
		}
		messages, err := decode(b)
		if err != nil {
			return
		}
		if _, err := decode(handover.Encode(messages)); err != nil {
			t.Fatal(err)
		}
	})
}

func TestLargeBodiesAreLimitedOnlyByMemory(t *testing.T) {
	account, _ := memorytest.NewAccount(48 << 20)
	var p bodyPool
	read := func(size int64) (*responseBody, error) {
		b := p.get(account)
		return b, b.readAll(io.LimitReader(zeroReader{}, size), 1<<30)
	}

	var held []*responseBody
	for range 10 {
		b, err := read(largeBytes + 5)
		if err != nil || len(b.bytes) != largeBytes+5 {
			t.Fatal(len(b.bytes), err)
		}
		held = append(held, b)
	}

	b, err := read(20 << 20)
	if !memory.IsExhausted(err) {
		t.Errorf("a body beyond the budget: %v", err)
	}

	for _, b := range append(held, b) {
		p.put(b)
	}
	if _, err := read(20 << 20); err != nil {
		t.Errorf("after the others were released: %v", err)
	}
}

type zeroReader struct{}

func (zeroReader) Read(b []byte) (int, error) { clear(b); return len(b), nil }
