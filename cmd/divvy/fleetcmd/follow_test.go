package fleetcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
)

// A watchedBuffer passes its content to onWrite after each write.
type watchedBuffer struct {
	mu      sync.Mutex
	text    strings.Builder
	onWrite func(text string)
}

func (w *watchedBuffer) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text.Write(b)
	w.onWrite(w.text.String())
	return len(b), nil
}

// An event is listed once even if several nodes report it, and a failed request is retried.
func TestFollowListsEachEventOnce(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	event := func(node, seen string) string {
		return fmt.Sprintf(`{"at":"2026-01-01T11:59:00Z","seen":%q,"node":%q,"kind":"joined","text":"%s serves","moved":1}`, seen, node, node)
	}
	responses := []string{
		"[" + event("a", "a") + "]",
		"[" + event("a", "b") + "," + event("b", "b") + "]",
		"",
		"[" + event("a", "a") + "," + event("b", "b") + "," + event("c", "a") + "]",
	}
	requests := 0
	stub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", now.Format(http.TimeFormat))
		text := responses[min(requests, len(responses)-1)]
		requests++
		if text == "" {
			http.Error(w, "starting", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, text)
	}))
	defer stub.Close()
	out := &watchedBuffer{onWrite: func(text string) {
		if strings.Contains(text, "c serves") {
			cancel()
		}
	}}
	errs := &watchedBuffer{onWrite: func(string) {}}
	s := &session{
		Out: out, Err: errs, Getenv: func(string) string { return "" },
		client: &apiClient{Addr: stub.URL, Timeout: 10 * time.Second},
	}
	e := &eventsCommand{session: s, follow: true, interval: time.Millisecond}
	if err := e.run(ctx); err != nil {
		t.Fatal(err)
	}
	want := `TIME          AGO     NODE  EVENT   MOVED
11:59:00 UTC  1m ago  a     joined      1  a serves
11:59:00 UTC  b             joined           1  b serves
11:59:00 UTC  c             joined           1  c serves
`
	if got := out.text.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := errs.text.String(); strings.Count(got, "503 Service Unavailable: starting") != 1 {
		t.Errorf("standard error: %s", got)
	}
}
