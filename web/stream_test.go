package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

// An emitter publishes ten live debugging lines per second, and counts a hundred samples for each.
type emitter struct{ env component.Env }

type emitterArguments struct {
	To string `alloy:"to,attr,optional"`
}

type emitterExports struct {
	Receiver string `alloy:"receiver,attr"`
}

func newEmitter(env component.Env, _ emitterArguments) (component.Instance[emitterArguments], error) {
	env.Export(emitterExports{"r"})
	return &emitter{env}, nil
}

func (e *emitter) Run(ctx context.Context) error {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-tick.C:
			e.env.Live.Publish(func() string { return fmt.Sprintf("line %d\nhttp://me:hush@host/", n) })
			e.env.Flow.Add(100)
		case <-ctx.Done():
			return nil
		}
	}
}

func (*emitter) Update(emitterArguments) error { return nil }

// A liveFixture is a Server for a pipeline of emitters, in virtual time.
type liveFixture struct {
	t *testing.T
	p *pipeline.Pipeline
	s *Server
}

// withLiveFixture runs f in a synctest bubble.
func withLiveFixture(t *testing.T, f func(*liveFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := pipeline.New(pipeline.Config{Kinds: []component.Kind{
			component.Of[emitterArguments, emitterExports]("test.talker", newEmitter).Shows(live.Metrics),
			component.Of[emitterArguments, emitterExports]("test.mute", newEmitter),
		}})
		fx := &liveFixture{t: t, p: p, s: &Server{cfg: Config{Pipeline: p}, shutdown: make(chan struct{})}}
		fx.load(`
			test.talker "a" { to = test.talker.b.receiver }
			test.talker "b" { }
			test.mute   "c" { }`)
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error)
		go func() { ended <- p.Run(ctx) }()
		f(fx)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func (fx *liveFixture) load(text string) {
	fx.t.Helper()
	if err := fx.p.Load(map[string][]byte{"a.alloy": []byte(text)}); err != nil {
		fx.t.Error(err)
	}
}

// get requests a path, calls meanwhile, and then disconnects. It returns the status and the items
// or the error text.
func (fx *liveFixture) get(path string, meanwhile func()) (status int, items []string) {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/{id...}", fx.s.showLive)
	mux.HandleFunc("/graph", fx.s.showRates)
	mux.HandleFunc("/graph/{id...}", fx.s.showRates)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w := httptest.NewRecorder()
	done := make(chan struct{})
	go func() {
		defer close(done)
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil).WithContext(ctx))
	}()
	meanwhile()
	cancel()
	<-done
	text := w.Body.String()
	if w.Code != http.StatusOK {
		return w.Code, []string{text}
	}
	return w.Code, strings.Split(strings.TrimSuffix(text, delimiter), delimiter)
}

// sleepSeconds returns a function that sleeps for n seconds and half a tick of the emitters, so
// that it does not race with them.
func sleepSeconds(n int) func() {
	return func() { time.Sleep(time.Duration(n)*time.Second + 50*time.Millisecond) }
}

// A client receives the lines published after its request, without passwords.
func TestLiveDataIsSentEverySecond(t *testing.T) {
	withLiveFixture(t, func(fx *liveFixture) {
		fx.p.ShowLive(true)
		sleepSeconds(2)()
		status, items := fx.get("/debug/test.talker.a", sleepSeconds(3))
		if status != http.StatusOK || len(items) != 30 || items[0] != `line 20\nhttp://me:(redacted)@host/` {
			t.Errorf("%d: %d items, the first %q", status, len(items), items[0])
		}
		if _, items := fx.get("/debug/test.talker.a?sampleProb=0", sleepSeconds(3)); items[0] != "" {
			t.Errorf("got %q with sampleProb=0, want no items", items)
		}
	})
}

// The filter applies before the limit of the buffer, and does not see secrets.
func TestLiveDataIsFilteredOnTheNode(t *testing.T) {
	withLiveFixture(t, func(fx *liveFixture) {
		fx.p.ShowLive(true)
		fx.s.cfg.Secrets = redact.NewSet()
		fx.s.cfg.Secrets.Add("id", alloytypes.Secret("Open-Sesame"))

		feed, err := fx.p.FindFeed("test.talker.a")
		if err != nil {
			t.Fatal(err)
		}
		feed.SetInitialState(func(publish func(string)) {
			for i := range 21_000 {
				publish(fmt.Sprintf("Target %d: Open-Sesame", i))
			}
		})

		f := func(filter string, count int, last string) {
			t.Helper()
			_, items := fx.get("/debug/test.talker.a?q="+filter, sleepSeconds(1))
			if got := items[len(items)-1]; len(items) != count || got != last {
				t.Errorf("%s: %d items, the last %q; want %d, %q", filter, len(items), got, count, last)
			}
		}
		f("TARGET+20999", 1, "Target 20999: Open-Sesame")                                             // the route masks it
		f("target", 10_001, "(11010 more came faster than they can be shown; lower the sample rate)") // with the emitter's lines
		f("open-s", 1, "")
		f("me:hu", 1, "")
	})
}

// Text that contains the delimiter, or ends with a prefix of it, remains one item. Quoted text
// decodes to the same characters.
func TestDelimiterInItemIsEscaped(t *testing.T) {
	f := func(texts ...string) {
		t.Helper()
		w := httptest.NewRecorder()
		out := newStream(w)
		for _, text := range texts {
			quoted, _ := json.Marshal(text)
			out.writeItem(string(quoted))
			out.writeItem(text)
		}
		items := strings.Split(w.Body.String(), delimiter)
		if len(items) != 2*len(texts)+1 {
			t.Fatalf("%q: %d items: %q", texts, len(items), items)
		}
		for i, text := range texts {
			var got string
			if err := json.Unmarshal([]byte(items[2*i]), &got); err != nil || got != text {
				t.Errorf("%q came as %q, %v", text, got, err)
			}
		}
	}
	f("x|;|y", "|;|", "|;|;|;|", "a|;", "a|", ";|", "|;", "plain")
}

func TestInvalidStreamRequestsAreRejected(t *testing.T) {
	withLiveFixture(t, func(fx *liveFixture) {
		f := func(path string, want int, reason string) {
			t.Helper()
			status, items := fx.get(path, func() {})
			if status != want || !strings.Contains(items[0], reason) {
				t.Errorf("%s: %d %q", path, status, items)
			}
		}
		f("/debug/test.talker.a", http.StatusForbidden, "livedebugging { enabled = true }")
		fx.p.ShowLive(true)
		f("/debug/test.talker.x", http.StatusNotFound, `no component "test.talker.x"`)
		f("/debug/test.mute.c", http.StatusNotFound, "this component type does not support live debugging")
		f("/debug/test.talker.a?sampleProb=1.1", http.StatusBadRequest, "from 0 to 1")
		f("/debug/test.talker.a?sampleProb=-1", http.StatusBadRequest, "from 0 to 1")
		f("/debug/test.talker.a?sampleProb=NaN", http.StatusBadRequest, "from 0 to 1")
		f("/graph?window=0", http.StatusBadRequest, "from 1 to 60")
		f("/graph?window=61", http.StatusBadRequest, "from 1 to 60")
		f("/graph?window=x", http.StatusBadRequest, "from 1 to 60")
		f("/graph/x", http.StatusNotFound, `no module "x"`)
	})
}

// A stream ends when live debugging is disabled, the component is removed, or the server stops.
func TestStreamsEnd(t *testing.T) {
	withLiveFixture(t, func(fx *liveFixture) {
		f := func(end func()) {
			t.Helper()
			fx.p.ShowLive(true)
			_, items := fx.get("/debug/test.talker.a", func() { sleepSeconds(1)(); end(); sleepSeconds(10)() })
			if len(items) > 20 {
				t.Errorf("%d items came", len(items))
			}
		}
		f(func() { fx.p.ShowLive(false) })
		f(func() { fx.load(`test.talker "b" { }`) })
		fx.load(`test.talker "a" { }`)
		f(func() { close(fx.s.shutdown) })
	})
}

// Each window has the rates of the components with counters, even without live debugging.
func TestRatesAreSentForEachWindow(t *testing.T) {
	withLiveFixture(t, func(fx *liveFixture) {
		sleepSeconds(1)()
		_, items := fx.get("/graph?window=2", sleepSeconds(4))
		want := []edgeJSON{
			{ComponentID: "test.talker.a", TargetComponentIDs: []string{"test.talker.b"}, Type: "prometheus_metric", Rate: 1000},
			{ComponentID: "test.talker.b", TargetComponentIDs: []string{}, Type: "prometheus_metric", Rate: 1000},
		}
		for _, text := range items {
			var got []edgeJSON
			if err := json.Unmarshal([]byte(text), &got); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Error(diff)
			}
		}
		if _, items := fx.get("/graph", sleepSeconds(11)); len(items) != 2 {
			t.Errorf("%d items in eleven seconds", len(items))
		}
	})
}
