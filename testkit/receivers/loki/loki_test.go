package loki

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/grafana/loki/pkg/push"
)

// send pushes streams of a tenant and returns the response.
func send(t *testing.T, l *Loki, tenant string, streams ...push.Stream) (int, string) {
	t.Helper()
	raw, err := (&push.PushRequest{Streams: streams}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodPost, "/loki/api/v1/push", bytes.NewReader(snappy.Encode(nil, raw)))
	r.Header.Set("X-Scope-OrgID", tenant)
	w := httptest.NewRecorder()
	l.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func entry(at time.Time, text string) push.Entry { return push.Entry{Timestamp: at, Line: text} }

func TestRejectionStatusAndStoredLines(t *testing.T) {
	now := time.Now()
	f := func(name string, cfg Config, status int, wantText string, stored int, streams ...push.Stream) {
		t.Helper()
		l := New(cfg)
		code, text := send(t, l, "a", streams...)
		if code != status || !strings.Contains(text, wantText) || len(l.Lines()) != stored {
			t.Errorf("%s: %d %q, %d lines; want %d %q, %d", name, code, text, len(l.Lines()), status, wantText, stored)
		}
	}
	good := push.Stream{Labels: `{a="b"}`, Entries: []push.Entry{entry(now, "x"), entry(now, "y")}}
	late := push.Stream{Labels: `{a="late"}`, Entries: []push.Entry{entry(now, "x"), entry(now.Add(-2*time.Hour), "y")}}
	f("valid request", Config{}, 204, "", 2, good)
	f("a name with a dot", Config{}, 400, "couldn't parse labels", 0, good, push.Stream{Labels: `{a.b="c"}`})
	f("a long line", Config{MaxLine: 5}, 400, TooLong, 2, good, push.Stream{Labels: `{a="c"}`, Entries: []push.Entry{entry(now, "too long")}})
	f("an old line", Config{}, 400, TooOld, 2, good, push.Stream{Labels: `{a="c"}`, Entries: []push.Entry{entry(now.AddDate(0, 0, -8), "x")}})
	f("behind, in the last stream", Config{}, 400, "total ignored: 1 out of 2", 3, good, late)
	f("behind, in another stream", Config{}, 204, "", 3, late, good)
	f("too much at once", Config{Burst: 1}, 429, "ingestion rate limit exceeded for user a", 0, good)
	f("one stream too many", Config{Streams: 1}, 429, TooMany, 2, good, late)
}

func TestLineIsStoredOnce(t *testing.T) {
	l, now := New(Config{}), time.Now()
	for range 3 {
		send(t, l, "", push.Stream{Labels: `{a="b"}`, Entries: []push.Entry{entry(now, "x")}})
	}
	if len(l.Lines()) != 1 || l.Duplicates() != 2 || l.Requests() != 3 || l.Responses(204) != 3 {
		t.Errorf("%d lines, %d duplicates", len(l.Lines()), l.Duplicates())
	}
	l.Block("", true)
	if code, _ := send(t, l, "", push.Stream{Labels: `{a="b"}`}); code != 260 {
		t.Errorf("a tenant that is blocked gets %d", code)
	}
}
