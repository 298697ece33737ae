package discovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/condition/conditiontest"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// A discovererFunc adapts a function to sd.Config and sd.Discoverer.
type discovererFunc func(ctx context.Context, up chan<- []*targetgroup.Group)

func (discovererFunc) Name() string { return "script" }

func (f discovererFunc) NewDiscoverer(sd.DiscovererOptions) (sd.Discoverer, error) { return f, nil }

func (discovererFunc) NewDiscovererMetrics(prometheus.Registerer, sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	return &sd.NoopDiscovererMetrics{}
}

func (f discovererFunc) Run(ctx context.Context, up chan<- []*targetgroup.Group) { f(ctx, up) }

func sendNoGroups(ctx context.Context, _ chan<- []*targetgroup.Group) { <-ctx.Done() }

func newGroup(source string, addresses ...string) *targetgroup.Group {
	tg := &targetgroup.Group{Source: source}
	for _, a := range addresses {
		tg.Targets = append(tg.Targets, model.LabelSet{"__address__": model.LabelValue(a)})
	}
	return tg
}

// A publishedList records one call of Publish.
type publishedList struct {
	At        time.Duration // since the start
	Addresses []string
}

// runProvider runs a provider of s for two minutes of fake time and returns the published lists.
// during runs concurrently with Run.
func runProvider(t *testing.T, s sd.Config, during func(p *Provider)) []publishedList {
	t.Helper()
	var out []publishedList
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		p, err := New(Config{
			Source:   s,
			Log:      slog.New(slog.DiscardHandler),
			Registry: prometheus.NewRegistry(),
			Publish: func(targets []telemetry.Target) {
				l := publishedList{At: time.Since(begin)}
				for _, target := range targets {
					l.Addresses = append(l.Addresses, target.Get("__address__"))
				}
				out = append(out, l)
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Hour) // a discoverer that ignores its context outlives Run
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		go during(p)
		p.Run(ctx)
	})
	return out
}

func noAction(*Provider) {}

func TestEmptyListIsPublishedOnceAfterFiveSeconds(t *testing.T) {
	got := runProvider(t, discovererFunc(sendNoGroups), noAction)
	if diff := cmp.Diff([]publishedList{{At: 5 * time.Second}}, got); diff != "" {
		t.Error(diff)
	}
}

// A discoverer that sends no groups is reported as not responding, unless Access is set: a watch
// without matching objects never sends any.
func TestNoResponseIsAProblemWithoutAccessCheck(t *testing.T) {
	f := func(access func() error, want ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			p, err := New(Config{
				Source: discovererFunc(sendNoGroups), Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
				Publish: func([]telemetry.Target) {}, Access: access,
			})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			p.Run(ctx)
			if got := p.Problems().List; !slices.Equal(got, want) {
				t.Errorf("problems are %q; want %q", got, want)
			}
		})
	}
	f(nil, "no answer yet")
	f(func() error { return nil })
	f(func() error { return errors.New("list pods: forbidden") }, "list pods: forbidden")
}

func TestListsAreFiveSecondsApart(t *testing.T) {
	got := runProvider(t, discovererFunc(func(ctx context.Context, up chan<- []*targetgroup.Group) {
		for i := range 10 { // one group a second
			up <- []*targetgroup.Group{newGroup(string(rune('a'+i)), string(rune('a'+i)))}
			time.Sleep(time.Second)
		}
		<-ctx.Done()
	}), noAction)
	want := []publishedList{
		{At: 250 * time.Millisecond, Addresses: []string{"a"}},
		{At: 5250 * time.Millisecond, Addresses: []string{"a", "b", "c", "d", "e", "f"}},
		{At: 10250 * time.Millisecond, Addresses: []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestFirstGroupsSettleIntoOneList(t *testing.T) {
	got := runProvider(t, discovererFunc(func(ctx context.Context, up chan<- []*targetgroup.Group) {
		up <- []*targetgroup.Group{newGroup("b", "b:1")}
		up <- []*targetgroup.Group{nil, newGroup("a", "a:1", "a:0")}
		close(up) // some discoverers do this, against the contract
		<-ctx.Done()
	}), noAction)
	if diff := cmp.Diff([]publishedList{{At: settleDelay, Addresses: []string{"a:1", "a:0", "b:1"}}}, got); diff != "" {
		t.Error(diff)
	}
}

func TestUnchangedTargetsAreNotRepublished(t *testing.T) {
	got := runProvider(t, discovererFunc(func(ctx context.Context, up chan<- []*targetgroup.Group) {
		for ctx.Err() == nil {
			select {
			case up <- []*targetgroup.Group{newGroup("a", "a:1")}:
			case <-ctx.Done():
			}
			time.Sleep(3 * time.Second)
		}
	}), noAction)
	if len(got) != 1 {
		t.Errorf("published %v; want one list", got)
	}
}

func TestUpdateKeepsTheOldListUntilThereIsANewOne(t *testing.T) {
	static := func(address string, after time.Duration) discovererFunc {
		return func(ctx context.Context, up chan<- []*targetgroup.Group) {
			time.Sleep(after)
			select {
			case up <- []*targetgroup.Group{newGroup("s", address)}:
			case <-ctx.Done():
			}
			<-ctx.Done()
		}
	}
	got := runProvider(t, static("old", 0), func(p *Provider) {
		time.Sleep(20 * time.Second)
		_ = p.Update(static("new", 2*time.Second))
		time.Sleep(20 * time.Second)
		_ = p.Update(discovererFunc(sendNoGroups))
	})
	want := []publishedList{
		{At: settleDelay, Addresses: []string{"old"}},
		{At: 22*time.Second + settleDelay, Addresses: []string{"new"}},
		{At: 70 * time.Second},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestOrderOfGroupsDoesNotMatter(t *testing.T) {
	list := []*targetgroup.Group{newGroup("a", "1", "2"), newGroup("b", "3"), newGroup("c", "5", "4"), newGroup("d")}
	list[1].Labels = model.LabelSet{"env": "prod", "__address__": "overridden"}
	in := targetlist.Groups{}
	in.Merge(targetlist.PackGroups(list))
	want := in.List()
	r := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		r.Shuffle(len(list), func(i, tracker int) { list[i], list[tracker] = list[tracker], list[i] })
		g := targetlist.Groups{}
		for _, tg := range list {
			g.Merge(targetlist.PackGroups([]*targetgroup.Group{tg}))
		}
		if diff := cmp.Diff(want, g.List(), cmp.Comparer(func(a, b telemetry.Target) bool { return a == b })); diff != "" {
			t.Fatal(diff)
		}
	}
	if got := want[2].String(); got != `{__address__="3", env="prod"}` {
		t.Errorf("labels of a group and a target give %s", got)
	}
}

// A host that moves between groups is briefly in neither, but stays in every list. A removed host
// is dropped soon.
func TestMovingTargetIsNotDropped(t *testing.T) {
	got := runProvider(t, discovererFunc(func(ctx context.Context, up chan<- []*targetgroup.Group) {
		up <- []*targetgroup.Group{newGroup("a", "a:1", "moves:1"), newGroup("b", "b:1")}
		time.Sleep(20 * time.Second)
		up <- []*targetgroup.Group{newGroup("a", "a:1")}
		time.Sleep(2 * time.Second)
		up <- []*targetgroup.Group{newGroup("b", "b:1", "moves:1")}
		time.Sleep(20 * time.Second)
		up <- []*targetgroup.Group{newGroup("a")}
		<-ctx.Done()
	}), noAction)
	want := []publishedList{
		{At: settleDelay, Addresses: []string{"a:1", "moves:1", "b:1"}},
		{At: 20*time.Second + removalDelay, Addresses: []string{"a:1", "b:1", "moves:1"}},
		{At: 42*time.Second + removalDelay, Addresses: []string{"b:1", "moves:1"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestRemovalsDelayNewTargetsByAtMostOneInterval(t *testing.T) {
	const period = 900 * time.Millisecond // of the replacements; the groups never settle for removalDelay
	got := runProvider(t, discovererFunc(func(ctx context.Context, up chan<- []*targetgroup.Group) {
		for i := 0; ctx.Err() == nil; i++ {
			select {
			case up <- []*targetgroup.Group{newGroup("a", fmt.Sprintf("h%d:1", i))}:
			case <-ctx.Done():
			}
			time.Sleep(period)
		}
	}), noAction)

	if len(got) < 2 {
		t.Fatalf("published %v", got)
	}
	for i, list := range got[1:] {
		firstChange := got[i].At.Truncate(period) + period
		if delay := list.At - firstChange; delay > defaultEvery+settleDelay {
			t.Errorf("the change at %s is published after %s", firstChange, delay)
		}
	}
}

func TestTargetsAreRemovedDuringConstantChurn(t *testing.T) {
	got := runProvider(t, discovererFunc(func(ctx context.Context, up chan<- []*targetgroup.Group) {
		up <- []*targetgroup.Group{newGroup("a", "gone:1"), newGroup("b", "b:1")}
		time.Sleep(20 * time.Second)
		up <- []*targetgroup.Group{newGroup("a")}
		for i := 0; ctx.Err() == nil; i++ {
			select {
			case up <- []*targetgroup.Group{newGroup("b", "b:1", string(rune('c'+i%2))+":1")}:
			case <-ctx.Done():
			}
			time.Sleep(100 * time.Millisecond)
		}
	}), noAction)
	if len(got) < 2 || got[1].At > 31*time.Second || slices.Contains(got[1].Addresses, "gone:1") {
		t.Errorf("published %v", got[:min(2, len(got))])
	}
}

// A repeated error is logged once, and remains a problem until an attempt ends without it.
func TestProblemsAreLoggedOnceAndPersist(t *testing.T) {
	var log bytes.Buffer
	tracker := &problemTracker{}
	l := slog.New(problemHandler{slog.NewTextHandler(&log, nil), tracker}).With("component", "c")
	f := func(list ...string) {
		t.Helper()
		if got := tracker.problems().List; !slices.Equal(got, list) {
			t.Errorf("problems are %q; want %q", got, list)
		}
	}
	for p := range 3 {
		l.Error(refreshFailed, "err", fmt.Errorf("read tcp 127.0.0.1:4%d->127.0.0.1:80: refused", p))
	}
	f("read tcp 127.0.0.1:42->127.0.0.1:80: refused")
	if n := strings.Count(log.String(), "refused"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, log.String())
	}
	l.Error("cannot read", "err", "file a")
	tracker.endAttempt(time.Now())
	f("file a")
	l.Error("cannot read", "err", "file a")
	tracker.endAttempt(time.Now())
	f("file a")
	if !tracker.endAttempt(time.Now()) {
		t.Error("the end of the problem is not noticed")
	}
	f()
	if n := strings.Count(log.String(), "file a"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, log.String())
	}
}

// Since is the time at which the problems started or ended; later attempts do not change it.
func TestProblemsSinceIsTimeOfLastTransition(t *testing.T) {
	tracker, now := &problemTracker{}, time.Date(2026, 11, 22, 14, 0, 0, 0, time.UTC)
	l := slog.New(problemHandler{slog.NewTextHandler(io.Discard, nil), tracker})
	f := func(fails bool) {
		t.Helper()
		now = now.Add(time.Minute)
		began := now
		for range 3 {
			if fails {
				l.Error("cannot read", "err", "file a")
			}
			tracker.endAttempt(now)
			now = now.Add(time.Second)
		}
		if p := tracker.problems(); !p.Since.Equal(began) || len(p.List) > 0 != fails {
			t.Errorf("%q since %s; want since %s", p.List, p.Since, began)
		}
	}
	f(false)
	f(true)
	f(false)
}

func TestErrorOfADiscovererThatKeepsRetryingIsReported(t *testing.T) {
	tracker := &problemTracker{}
	tracker.markNoResponse(time.Now())
	slog.New(problemHandler{slog.NewTextHandler(io.Discard, nil), tracker}).Error("Error retrieving datacenter name", "err", "401 Unauthorized")
	if got := tracker.problems().String(); got != "401 Unauthorized" {
		t.Errorf("the problem is %q", got)
	}
}

func TestFailingRetriesWithinAnAttemptAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := &problemTracker{conditions: &condition.Set{}}
		log := slog.New(problemHandler{slog.NewTextHandler(io.Discard, nil), tracker})
		tracker.endAttempt(time.Now())

		log.Error("Error refreshing service list", "err", "refused")
		log.Error("Error refreshing service", "err", "refused")
		conditiontest.Check(t, tracker.conditions)

		time.Sleep(15 * time.Second)
		log.Error("Error refreshing service", "err", "refused")
		conditiontest.Check(t, tracker.conditions, "input-unreadable the list of targets: refused")

		tracker.endAttempt(time.Now())
		conditiontest.Check(t, tracker.conditions)
	})
}
