package push

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fixture is a running Writer and its server. It must be used in a synctest bubble.
type fixture struct {
	*Writer
	*pyroscope.Server
	t    *testing.T
	cfg  Config
	http *http.Server
	stop func()
}

// newFixture runs a Writer with one endpoint, changed by edit.
func newFixture(t *testing.T, edit func(*Config)) *fixture {
	t.Helper()
	net := testnet.New()
	fx := &fixture{t: t, Server: pyroscope.New()}
	fx.http = &http.Server{Handler: fx.Server}
	listener := net.Listen("10.0.0.1:80")
	go func() { _ = fx.http.Serve(listener) }()
	fx.cfg = Config{
		Endpoints: []Endpoint{{URL: "http://10.0.0.1:80", Retry429: true, MaxRetries: 10}},
		Dir:       "log", FS: vfs.NewMem(), Drain: time.Minute, Dial: net.Dialer("10.0.0.2"),
	}
	if edit != nil {
		edit(&fx.cfg)
	}
	fx.start()
	return fx
}

// start runs a Writer on the fixture's disk.
func (fx *fixture) start() {
	fx.t.Helper()
	w, err := New(fx.cfg)
	if err != nil {
		fx.t.Fatal(err)
	}
	fx.Writer = w
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = w.Run(ctx)
	}()
	fx.stop = func() {
		cancel()
		<-done
	}
}

// close stops the Writer and the server.
func (fx *fixture) close() {
	fx.stop()
	_ = fx.http.Close()
	synctest.Wait()
}

// appendProfile appends a profile with text in place of pprof data.
func (fx *fixture) appendProfile(text string, lset ...string) {
	fx.t.Helper()
	all := append([]string{"__name__", "memory", "service_name", "shop"}, lset...)
	p := profiles.Profile{Labels: labels.FromStrings(all...), Raw: []byte(text)}
	if err := fx.Append(fx.t.Context(), []profiles.Profile{p}); err != nil {
		fx.t.Errorf("append: %v", err)
	}
}

// checkHealth checks that the health error contains want, or is nil if want is empty.
func (fx *fixture) checkHealth(want string) {
	fx.t.Helper()
	since, err := fx.Health()
	if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) || since.IsZero() {
		fx.t.Errorf("health %v since %s; want %q", err, since, want)
	}
}

// receivedTexts returns the contents of the profiles that the server has accepted.
func (fx *fixture) receivedTexts() (list []string) {
	for _, p := range fx.Pushes() {
		list = append(list, string(p.Raw))
	}
	return list
}

func TestServerDecodesAppendedProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			c.ExternalLabels = map[string]string{"cluster": "eu", "service_name": "renamed"}
			c.Endpoints[0].Headers = map[string]string{"X-Scope-OrgID": "tenant"}
		})
		fx.appendProfile("bytes", "__meta_pod", "x", "__delta__", "false", "cluster", "us")
		fx.stop()
		defer fx.close()
		got := fx.Pushes()
		if len(got) != 1 {
			t.Fatalf("%d profiles arrived", len(got))
		}
		want := labels.FromStrings("__delta__", "false", "__name__", "memory", "cluster", "eu", "service_name", "renamed")
		if p := got[0]; !labels.Equal(p.Labels, want) || string(p.Raw) != "bytes" || len(p.ID) != 36 {
			t.Errorf("got %s %q %q; want %s", p.Labels, p.Raw, p.ID, want)
		}
		if h := got[0].Header; h.Get("X-Scope-OrgID") != "tenant" || !strings.HasPrefix(h.Get("User-Agent"), "divvy/") {
			t.Errorf("headers %v", h)
		}
	})
}

// A profile from /ingest is sent to /ingest, with its original parameters and its current labels.
func TestIngestIsForwardedToIngest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			c.Endpoints[0].URL += "/base"
			c.ExternalLabels = map[string]string{"cluster": "eu"}
		})
		fx.SetStatusFunc(func(r *http.Request) int { r.URL.Path = strings.TrimPrefix(r.URL.Path, "/base"); return 200 })
		p := profiles.Profile{
			Labels: labels.FromStrings("__name__", "app", "service_name", "shop", "zone", "a b"), Raw: []byte("a;b 3\n"),
			Ingest: &profiles.Ingest{
				Query:       url.Values{"name": {"old"}, "from": {"1"}, "until": {"11"}, "format": {"folded"}},
				ContentType: []string{"text/plain"},
			},
		}
		if err := fx.Append(t.Context(), []profiles.Profile{p}); err != nil {
			t.Fatal(err)
		}
		fx.stop()
		defer fx.close()
		got := fx.Pushes()
		if len(got) != 1 || string(got[0].Raw) != "a;b 3\n" || got[0].Header.Get("Content-Type") != "text/plain" {
			t.Fatalf("got %+v", got)
		}
		u, err := url.Parse(got[0].URL)
		want := url.Values{"name": {"shop{cluster=eu,service_name=shop,zone=a b}"}, "from": {"1"}, "until": {"11"}, "format": {"folded"}}
		if diff := cmp.Diff(want, u.Query()); err != nil || diff != "" {
			t.Errorf("%v, %s", err, diff)
		}
	})
}

// A one-hour outage of any kind loses no profiles, and each series stays in order.
func TestOutageLosesNothing(t *testing.T) {
	f := func(name string, respond func(*http.Request) int) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newFixture(t, nil)
				n := 0
				step := func(d time.Duration) {
					for end := time.Now().Add(d); time.Now().Before(end); n++ {
						for s := range 3 {
							fx.appendProfile(fmt.Sprintf("%d %d", s, n), "pod", fmt.Sprint(s))
						}
						time.Sleep(15 * time.Second)
					}
				}
				step(time.Minute)
				fx.SetStatusFunc(respond)
				step(time.Hour)
				fx.SetStatusFunc(nil)
				step(10 * time.Minute)
				fx.close()
				next := map[string]int{}
				for _, text := range fx.receivedTexts() {
					series, number, _ := strings.Cut(text, " ")
					if number != fmt.Sprint(next[series]) {
						t.Fatalf("series %s: got %s; want %d", series, number, next[series])
					}
					next[series]++
				}
				if len(next) != 3 || next["0"] != n || next["1"] != n || next["2"] != n {
					t.Errorf("%v arrived of %d each", next, n)
				}
			})
		})
	}
	f("resets", func(*http.Request) int { panic(http.ErrAbortHandler) })
	f("gateway", func(*http.Request) int { return http.StatusServiceUnavailable })
	f("password", func(*http.Request) int { return http.StatusUnauthorized })
	f("hangs", func(*http.Request) int { time.Sleep(45 * time.Second); return http.StatusServiceUnavailable })
}

// If the process stops while the server is down, the next process sends each queued profile once.
func TestBacklogIsSentAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Drain = 0 })
		var seen []string
		fx.SetStatusFunc(func(*http.Request) int { return http.StatusBadGateway })
		for n := range 20 {
			fx.appendProfile(fmt.Sprint(n), "pod", fmt.Sprint(n%4))
		}
		synctest.Wait()
		fx.stop()
		fx.SetStatusFunc(nil)
		fx.start()
		time.Sleep(time.Second)
		fx.close()
		seen = fx.receivedTexts()
		slices.Sort(seen)
		if len(slices.Compact(seen)) != 20 || len(fx.Pushes()) != 20 {
			t.Errorf("%v arrived", seen)
		}
	})
}

// A profile that makes the server fail is dropped after MaxRetries and counted; the others arrive.
func TestProfileIsDroppedAfterMaxRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxRetries = 3 })
		fx.SetStatusFunc(func(r *http.Request) int {
			if r.ContentLength > 200 {
				return http.StatusInternalServerError
			}
			return http.StatusOK
		})
		fx.appendProfile("first", "pod", "a")
		fx.appendProfile(strings.Repeat("x", 200), "pod", "a")
		fx.appendProfile("last", "pod", "a")
		time.Sleep(time.Minute)
		if diff := cmp.Diff([]string{"first", "last"}, fx.receivedTexts()); diff != "" {
			t.Error(diff)
		}
		s := fx.Status()[0]
		if fx.Rejected() != 4 || s.Dropped["http_500"] != 1 || s.Retried != 3 || s.Sent != 2 || s.Backlog != 0 {
			t.Errorf("%d requests rejected; status %+v", fx.Rejected(), s)
		}
		fx.close()
	})
}

// A permanently rejected profile is dropped immediately. A profile with invalid labels is not
// queued.
func TestRejectionIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.SetStatusFunc(func(*http.Request) int { return http.StatusBadRequest })
		fx.appendProfile("x")
		time.Sleep(time.Second)
		if s := fx.Status()[0]; s.Dropped["http_400"] != 1 || fx.Rejected() != 1 || !s.Refused {
			t.Errorf("status %+v", s)
		}
		fx.checkHealth("")
		time.Sleep(2 * time.Minute)
		fx.checkHealth("rejects profiles since")
		fx.SetStatusFunc(nil)
		fx.appendProfile("y")
		time.Sleep(time.Second)
		fx.checkHealth("")
		for _, lset := range []labels.Labels{labels.EmptyLabels(), labels.FromStrings("a", "\xff")} {
			if err := fx.Append(t.Context(), []profiles.Profile{{Labels: lset}}); err == nil {
				t.Errorf("%s was accepted", lset)
			}
		}
		fx.close()
	})
}

// At the size limit of the queue, the oldest profiles are dropped and counted.
func TestFullQueueDropsOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBytes = 1 << 20 })
		fx.SetStatusFunc(func(*http.Request) int { return http.StatusServiceUnavailable })
		const n, size = 400, 10_000
		for i := range n {
			fx.appendProfile(fmt.Sprintf("%04d", i)+strings.Repeat("x", size), "pod", "a")
		}
		time.Sleep(time.Minute)
		fx.SetStatusFunc(nil)
		time.Sleep(10 * time.Minute)
		s, got := fx.Status()[0], fx.receivedTexts()
		if int64(len(got))+s.Dropped["log_full"] != n || s.Dropped["log_full"] < n/2 {
			t.Errorf("%d arrived, %d dropped, of %d", len(got), s.Dropped["log_full"], n)
		}
		if last := got[len(got)-1][:4]; last != "0399" {
			t.Errorf("the last that arrived is %s", last)
		}
		fx.close()
	})
}

// An unreachable endpoint does not delay the other.
func TestEndpointsAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			unreachable := c.Endpoints[0]
			unreachable.URL = "http://10.0.0.9:80"
			c.Endpoints = append(c.Endpoints, unreachable)
			c.Drain = time.Second
		})
		for n := range 10 {
			fx.appendProfile(fmt.Sprint(n), "pod", fmt.Sprint(n))
		}
		time.Sleep(2 * time.Minute)
		s := fx.Status()
		if len(fx.receivedTexts()) != 10 || s[0].Backlog != 0 || s[1].Backlog != 10 || s[1].Err == "" {
			t.Errorf("%d arrived; status %+v", len(fx.receivedTexts()), s)
		}
		fx.checkHealth("has accepted no profiles since")
		fx.close()
	})
}

// Updates between appends lose no profiles. An endpoint keeps its queue when only its settings
// change.
func TestUpdateLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		for n := range 30 {
			cfg := fx.cfg
			cfg.Endpoints = []Endpoint{cfg.Endpoints[0]}
			cfg.Endpoints[0].Headers = map[string]string{"X-Turn": fmt.Sprint(n)}
			if n%10 == 9 {
				cfg.Endpoints[0].MaxBytes = int64(n) << 20 // a new endpoint with the same queue
			}
			if err := fx.Update(cfg); err != nil {
				t.Fatal(err)
			}
			fx.appendProfile(fmt.Sprint(n), "pod", "a")
			time.Sleep(3 * time.Second)
		}
		fx.close()
		if got := fx.receivedTexts(); len(got) != 30 {
			t.Errorf("%d arrived: %v", len(got), got)
		}
	})
}

// If the server is failing, shutdown does not wait for the full drain timeout, because the backlog
// is on disk.
func TestDrainEndsEarlyIfServerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.SetStatusFunc(func(*http.Request) int { return http.StatusServiceUnavailable })
		for n := range 5 {
			fx.appendProfile(fmt.Sprint(n), "pod", fmt.Sprint(n))
		}
		time.Sleep(10 * time.Minute)
		begin := time.Now()
		fx.stop()
		if took := time.Since(begin); took > 10*time.Second {
			t.Errorf("it ended after %s", took)
		}
		if err := fx.Append(t.Context(), []profiles.Profile{{Labels: labels.FromStrings("a", "b")}}); err == nil {
			t.Error("a Writer that has stopped accepts profiles")
		}
		fx.SetStatusFunc(nil)
		fx.start()
		time.Sleep(time.Second)
		fx.close()
		if len(fx.receivedTexts()) != 5 {
			t.Errorf("%v arrived", fx.receivedTexts())
		}
	})
}

// While disk writes fail, profiles are buffered in memory up to a limit, after which Append fails.
// Health reports the failure throughout.
func TestDiskFailureIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		fx := newFixture(t, func(c *Config) { c.FS = disk })
		synctest.Wait()
		fx.SetStatusFunc(func(*http.Request) int { return http.StatusServiceUnavailable })
		disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Write {
				return errors.New("no space left")
			}
			return nil
		})
		accepted, size := 0, 1<<20
		for range 100 {
			p := profiles.Profile{Labels: labels.FromStrings("a", "b"), Raw: make([]byte, size)}
			if fx.Append(t.Context(), []profiles.Profile{p}) != nil {
				break
			}
			accepted++
		}
		fx.checkHealth("no space left")
		if accepted < 20 || accepted > 40 {
			t.Errorf("%d MiB were accepted without a disk", accepted)
		}
		disk.Intercept(nil)
		fx.SetStatusFunc(nil)
		time.Sleep(10 * time.Minute)
		if got := len(fx.Pushes()); got != accepted {
			t.Errorf("%d of %d arrived", got, accepted)
		}
		fx.checkHealth("")
		fx.close()
	})
}
