package supervise

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A panic is logged in one line with the request and the source position.
func TestPanicLeavesOneLine(t *testing.T) {
	f := func(want string, handler http.HandlerFunc) {
		t.Helper()
		var log bytes.Buffer
		func() {
			defer func() {
				if recovered := recover(); recovered != http.ErrAbortHandler {
					t.Errorf("the server sees %v", recovered)
				}
			}()
			LogHandlerPanics(handler, slog.New(slog.NewTextHandler(&log, nil))).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/page?token=x", nil))
		}()
		if got := log.String(); (want == "" && got != "") || strings.Count(got, "\n") > 1 || !strings.Contains(got, want) || strings.Contains(got, "token") {
			t.Errorf("log: %s; want %s", got, want)
		}
	}
	f("path=/page panic=\"runtime error: index out of range [3] with length 0\" at=\"supervise.broken (panics_test.go:", func(http.ResponseWriter, *http.Request) { broken(nil) })
	f("panic=\"first\\nsecond\"", func(http.ResponseWriter, *http.Request) { panic("first\nsecond") })
	f("", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
}

//go:noinline
func broken(list []int) int { return list[3] }
