package secretfilter

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A recorder is a sink that records lines with their labels.
type recorder struct {
	got  []string
	fail error
}

func (r *recorder) Append(_ context.Context, list []logs.Entry) error {
	for _, e := range list {
		r.got = append(r.got, strings.TrimPrefix(e.Stream.Labels.String(), `{a="b"}`)+string(e.Line))
	}
	return r.fail
}

// The secrets are concatenated so that scanners do not report this file as a leak.
const (
	github = "ghp_" + "aB3dE5gH7jK9mN1pQ3sT5vW7yZ9bC1dE3fG5"
	aws    = "AKIA" + "Z5QWERTYUIOP2345"
)

var stream = &logs.Stream{Labels: labels.FromStrings("a", "b")}

// filterLines returns the output of f, and checks that the input is unchanged.
func filterLines(t *testing.T, f *Filter, r *recorder, lines ...string) string {
	t.Helper()
	r.got = nil
	var list []logs.Entry
	for _, line := range lines {
		list = append(list, logs.Entry{Stream: stream, Line: []byte(line)})
	}
	if err := f.Append(t.Context(), list); !errors.Is(err, r.fail) {
		t.Fatal(err)
	}
	for i, line := range lines {
		if string(list[i].Line) != line {
			t.Errorf("%q was changed to %q", line, list[i].Line)
		}
	}
	return strings.Join(r.got, " · ")
}

func newDefaultConfig(t *testing.T, r *recorder) Config {
	t.Helper()
	set, err := DefaultRules()
	if err != nil {
		t.Fatal(err)
	}
	return Config{Rules: set, Percent: 80, Rate: 1, Next: r}
}

func TestSecretsAreReplaced(t *testing.T) {
	r := &recorder{}
	cfg := newDefaultConfig(t, r)
	f := New(cfg)
	check := func(want string, lines ...string) {
		t.Helper()
		if got := filterLines(t, f, r, lines...); got != want {
			t.Errorf("%q becomes %q; want %q", lines, got, want)
		}
	}
	check("x · y", "x", "y")
	check("t=ghp_aB3d... again ghp_aB3d..., "+aws[:4]+"... · end", "t="+github+" again "+github+", "+aws, "end")
	cfg.Percent = 100
	f.Update(cfg)
	check("t=REDACTED!", "t="+github+"!")
	cfg.With = "<$SECRET_NAME:$SECRET_HASH>"
	f.Update(cfg)
	check("<aws-access-token:9cb8c2d4aff0c44227ef9d0268b03ba90698dbce> x", aws+" x")
	cfg.Rate = 0
	f.Update(cfg)
	check(aws, aws)
	r.fail = errors.New("full")
	check("x", "x")
}

// An entryList is a sink that keeps the labels and metadata of its entries.
type entryList []logs.Entry

func (l *entryList) Append(_ context.Context, list []logs.Entry) error {
	for _, e := range list {
		e.Line = bytes.Clone(e.Line)
		*l = append(*l, e)
	}
	return nil
}

func TestSecretsInLabelsAndMetadataAreReplaced(t *testing.T) {
	const generic = "Zq8" + "vN3xK7pL2mW9tR4b" // only a name such as api_key makes it a secret
	expand := strings.NewReplacer("GITHUB", github, "GENERIC", generic).Replace
	f := func(streamLabels, line, meta, want string) {
		t.Helper()
		var got entryList
		cfg := newDefaultConfig(t, nil)
		cfg.Next = &got
		cfg.With = "*"
		filter := New(cfg)

		e := logs.Entry{
			Stream: &logs.Stream{Labels: labels.FromStrings(strings.Fields(expand(streamLabels))...)},
			Line:   []byte(expand(line)),
			Meta:   labels.FromStrings(strings.Fields(expand(meta))...),
		}
		for range 2 {
			if err := filter.Append(t.Context(), []logs.Entry{e, {Stream: stream}}); err != nil {
				t.Fatal(err)
			}
		}

		if text := got[2].Stream.Labels.String() + " " + string(got[2].Line) + " " + got[2].Meta.String(); text != expand(want) {
			t.Errorf("got %s; want %s", text, want)
		}
		if got[0].Stream != got[2].Stream || got[1].Stream != stream {
			t.Errorf("%s: the lines of a stream do not keep one stream", want)
		}
	}
	f("a b", "x", "url /?t=GITHUB user me", `{a="b"} x {url="/?t=*", user="me"}`)
	f("a b url /GITHUB", "x", "", `{a="b", url="/*"} x {}`)
	f("a b", "x", "api_key GENERIC", `{a="b"} x {api_key="*"}`)
	f("a b", "x", "trace_id GENERIC", `{a="b"} x {trace_id="GENERIC"}`)
	f("k GENERIC", "api_key=GENERIC", "m GENERIC", `{k="*"} api_key=* {m="*"}`)
	f("api_key GENERIC", "got GENERIC", "", `{api_key="*"} got * {}`)
	f("__tenant_id__ GENERIC", "api_key=GENERIC", "", `{__tenant_id__="GENERIC"} api_key=* {}`)
}

// Overlapping secrets are redacted as one.
func TestOverlappingSecrets(t *testing.T) {
	w := &workspace{secrets: []secret{{"a", "abcd"}, {"b", "cdef"}, {"c", "ab"}}}
	if got := string(w.redactText(&Config{Percent: 100}, []byte("abcdef abcd ef"))); got != "REDACTED REDACTED ef" {
		t.Error(got)
	}
}

// A line that times out is counted, and is forwarded with a warning unless DropLate is set.
func TestProcessingTimeout(t *testing.T) {
	var log bytes.Buffer
	r := &recorder{}
	registry := prometheus.NewRegistry()
	feed := &live.Feed{}
	cfg := newDefaultConfig(t, r)
	cfg.Timeout = time.Nanosecond
	cfg.LabelLate = true
	cfg.OriginLabel = "a"
	cfg.Registry = registry
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	cfg.Live = feed
	f := New(cfg)
	watcher := feed.Watch(1)
	defer watcher.Close()
	if got, want := filterLines(t, f, r, github, github, "x"), `{a="b", secretfilter="timed-out"}`; strings.Count(got, want+"ghp_") != 2 || !strings.HasSuffix(got, " · x") {
		t.Errorf("got %s", got)
	}
	if strings.Count(log.String(), "drop_on_timeout") != 1 {
		t.Errorf("logged %s", log.String())
	}
	cfg.DropLate = true
	f.Update(cfg)
	if got := filterLines(t, f, r, github, "x"); got != "x" {
		t.Errorf("got %s", got)
	}
	cfg.Timeout = time.Minute
	f.Update(cfg)
	watcher.Take()
	filterLines(t, f, r, "t="+github)
	if got, _ := watcher.Take(); len(got) != 1 || got[0] != `{a="b"} t=ghp_aB3d... <= without github-pat` {
		t.Errorf("live debugging shows %q", got)
	}
	all, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	for _, f := range all {
		if _, err := expfmt.MetricFamilyToText(&page, f); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{
		"secrets_redacted_total 1", `secrets_redacted_by_category_total{origin="b",rule="github-pat"} 1`, "entries_bypassed_total 0",
		"lines_timed_out_total 3", "lines_dropped_total 1", "processing_duration_seconds_count 6",
	} {
		if !strings.Contains(page.String(), "loki_secretfilter_"+want+"\n") {
			t.Errorf("no %s in\n%s", want, page.String())
		}
	}
}
