package supervise

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

//go:noinline
func readBeyondEnd() { _ = []int{}[len("abc"):][0] }

// runSupervised runs a component, and returns its reports and its log.
func runSupervised(run func(ctx context.Context)) (reports []string, log string) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var out bytes.Buffer
	var mu sync.Mutex
	s := New(slog.New(slog.NewTextHandler(&out, nil)), func(p *Panic, restart bool) {
		mu.Lock()
		defer mu.Unlock()
		function, _, _ := strings.Cut(p.Origin, " ")
		reports = append(reports, fmt.Sprint(function, " restart=", restart))
		if restart {
			cancel()
		}
	})
	func() {
		defer s.Recover()
		run(NewContext(ctx, s))
	}()
	return reports, out.String()
}

func TestPanicIsReportedOnceWithItsOrigin(t *testing.T) {
	f := func(name string, restart bool, run func(*testing.T, context.Context)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				reports, log := runSupervised(func(ctx context.Context) { run(t, ctx) })
				if want := []string{fmt.Sprint("supervise.readBeyondEnd restart=", restart)}; !slices.Equal(reports, want) {
					t.Errorf("reports: %q; want %q", reports, want)
				}
				if _, stack, _ := strings.Cut(log, "stack="); strings.Count(log, "\n") != 1 || !strings.Contains(stack, "readBeyondEnd") {
					t.Errorf("the log is not one line with the stack: %s", log)
				}
			})
		})
	}
	f("background goroutine", true, func(_ *testing.T, ctx context.Context) {
		g := NewGroup(ctx)
		defer g.Wait()
		g.Go(readBeyondEnd)
		<-ctx.Done()
	})
	f("caller that waits for goroutines", true, func(_ *testing.T, ctx context.Context) {
		outer, inner := NewGroup(ctx), NewGroup(ctx)
		defer outer.Wait()
		defer inner.Wait()
		outer.Go(func() { <-ctx.Done() })
		inner.Go(func() { <-ctx.Done() })
		readBeyondEnd()
	})
	f("part of a call", true, func(t *testing.T, _ context.Context) {
		var parts Parallel
		parts.Go(func() {})
		parts.Go(readBeyondEnd)
		parts.Wait()
		t.Error("the caller continues with a partial result")
	})
	f("iterator in a call", false, func(t *testing.T, ctx context.Context) {
		var got []int
		err := FromContext(ctx).Call(func() error {
			for n := range Iterate(func(ch chan<- int) { ch <- 7; readBeyondEnd() }) {
				got = append(got, n)
			}
			return nil
		})
		if _, ok := errors.AsType[*Panic](err); !ok || !slices.Equal(got, []int{7}) {
			t.Errorf("got %v and %v; want 7 and the panic", got, err)
		}
	})
	f("request", false, func(t *testing.T, ctx context.Context) {
		for _, handle := range []func(){readBeyondEnd, func() { panic(http.ErrAbortHandler) }} {
			h := FromContext(ctx).Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { handle() }))
			err := Catch(func() error { h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)); return nil })
			if p, _ := errors.AsType[*Panic](err); p == nil || p.Value != http.ErrAbortHandler.Error() {
				t.Errorf("the server sees %v; want the request aborted", err)
			}
		}
	})
}

func TestIterateEndsItsSenderWhenTheLoopBreaks(t *testing.T) {
	sent := 0
	for range Iterate(func(ch chan<- int) {
		for ; sent < 100; sent++ {
			ch <- sent
		}
	}) {
		break
	}
	if sent != 100 {
		t.Errorf("the sender is still at value %d", sent)
	}
}
