package push

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// A label with trace IDs exhausts the receiver's stream limit. Existing streams continue without
// delay.
func TestStreamLimitDoesNotDelayExistingStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.SetLimits(loki.Config{Streams: 500})
		const n = 100
		for i := range n {
			list := []logs.Entry{fx.newEntry(fmt.Sprint("0 ", i), "app", "shop")}
			for k := range 100 {
				list = append(list, fx.newEntry("x", "trace", fmt.Sprint(i, k)))
			}
			if err := fx.Append(t.Context(), list); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		time.Sleep(time.Minute)
		received, late := 0, time.Duration(0)
		for _, l := range fx.Lines() {
			if strings.HasPrefix(l.Text, "0 ") {
				received++
				late = max(late, l.ReceivedAt.Sub(l.Time))
			}
		}
		if received != n || late > time.Minute {
			t.Errorf("%d of %d lines arrived, the last after %s; status %+v", received, n, late, fx.Status()[0])
		}
		if s := fx.Status()[0]; s.Dropped[streamLimited] == 0 || fx.Requests() > 4*n {
			t.Errorf("%d requests; status %+v", fx.Requests(), s)
		}
		fx.close()
	})
}

// Labels count towards the size of a request, so thousands of streams do not enlarge it.
func TestRequestsAreBoundedWithTheirLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.SetLimits(loki.Config{Streams: 10_000, Burst: 2 << 20, Rate: 100 << 20})
		var list []logs.Entry
		for s := range 5000 {
			list = append(list, fx.newEntry("x", "pod", fmt.Sprint(s), "long", strings.Repeat("l", 2000)))
		}
		if err := fx.Append(t.Context(), list); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if len(fx.Lines()) != len(list) || fx.Responses(429) != 0 {
			t.Errorf("%d lines arrived; %d requests were too large", len(fx.Lines()), fx.Responses(429))
		}
		fx.close()
	})
}

// A logRecorder collects the Writer's own log messages.
type logRecorder struct {
	mu       sync.Mutex
	messages []string
}

func (r *logRecorder) Write(text []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.messages = append(r.messages, string(text))
	return len(text), nil
}

// If divvy's own log is sent to a receiver that rejects it, there is one warning per minute, not
// one per message.
func TestRejectedOwnLogDoesNotLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := &logRecorder{}
		fx := newFixture(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(own, nil)) })
		fx.SetLimits(loki.Config{MaxLine: 10})
		fx.appendLine("much too long", "a", "b")
		sent := 0
		for range 600 {
			time.Sleep(time.Second)
			own.mu.Lock()
			fresh := own.messages[sent:]
			sent = len(own.messages)
			own.mu.Unlock()
			for _, text := range fresh {
				fx.appendLine(text, "a", "b")
			}
		}
		if sent == 0 || sent > 11 {
			t.Errorf("%d messages in ten minutes:\n%s", sent, strings.Join(own.messages, ""))
		}
		fx.close()
	})
}

// The first start finds weeks of old files. Rejected lines are counted by reason and logged at most
// once a minute, and recent lines arrive.
func TestOldLinesAreCountedAndLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(60 * 24 * time.Hour) // advance the fake clock
		own := &logRecorder{}
		fx := newFixture(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(own, nil)) })
		for range 50 {
			var list []logs.Entry
			for range 1000 {
				e := fx.newEntry("old", "a", "b")
				e.Time -= int64(21 * 24 * time.Hour)
				list = append(list, e)
			}
			if err := fx.Append(t.Context(), list); err != nil {
				t.Fatal(err)
			}
		}
		fx.appendLine("fresh", "a", "b")
		time.Sleep(time.Minute)
		s := fx.Status()[0]
		if got := fx.receivedLines(); len(got) != 1 || got[0] != "fresh" {
			t.Errorf("%d lines arrived", len(got))
		}
		dropped := 0.0
		for _, n := range s.Dropped {
			dropped += float64(n)
		}
		if dropped != 50_000 || len(s.Dropped) != 1 || len(own.messages) > 2 {
			t.Errorf("dropped %v; logged %s", s.Dropped, strings.Join(own.messages, ""))
		}
		fx.close()
	})
}

// While one endpoint hangs, the other still gets its lines within a second.
func TestEndpointThatHangsDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			slow := c.Endpoints[0]
			slow.Headers = map[string]string{"X-Slow": "yes"}
			slow.Name = "slow"
			c.Endpoints, c.Drain = append(c.Endpoints, slow), time.Second
		})
		fx.SetFault(func(r *http.Request) int {
			if r.Header.Get("X-Slow") == "" {
				return 0
			}
			time.Sleep(time.Minute)
			return http.StatusServiceUnavailable
		})
		const n = 600
		for i := range n {
			fx.appendLine(fmt.Sprint("0 ", i), "pod", "a")
			time.Sleep(time.Second)
		}
		time.Sleep(time.Second)
		fx.checkOrder(1, n)
		for _, l := range fx.Lines() {
			if late := l.ReceivedAt.Sub(l.Time); late > time.Second {
				t.Fatalf("%s came after %s", l.Text, late)
			}
		}
		fx.close()
		time.Sleep(time.Minute) // let the last handlers return
	})
}
