package loki

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// Each line is one message, with control characters escaped.
func TestEachLineIsOneMessage(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
	s := &logs.Stream{Labels: labels.FromStrings("app", "shop")}
	err := newEchoSink(log, "loki.echo.a").Append(t.Context(), []logs.Entry{
		{Stream: s, Time: 1e9 + 2, Line: []byte("plain")},
		{Stream: s, Time: 0, Line: []byte("\x1b[31mred\nnext \xff"), Meta: labels.FromStrings("trace", "\x1b]0;x\a")},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := `level=INFO msg="log entry" receiver=loki.echo.a entry=plain entry_timestamp=1970-01-01T00:00:01.000000002Z labels="{app=\"shop\"}" structured_metadata={}
level=INFO msg="log entry" receiver=loki.echo.a entry="␛[31mred\nnext ` + "\uFFFD" + `" entry_timestamp=1970-01-01T00:00:00Z labels="{app=\"shop\"}" structured_metadata="{trace=\"\\x1b]0;x\\a\"}"
`
	if out.String() != want {
		t.Errorf("got  %s\nwant %s", out.String(), want)
	}
}

func TestDisabledLevelSkipsFormatting(t *testing.T) {
	if err := newEchoSink(slog.New(slog.DiscardHandler), "x").Append(t.Context(), make([]logs.Entry, 1)); err != nil {
		t.Fatal(err)
	}
}
