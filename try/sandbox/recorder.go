package sandbox

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/args/pyroscope"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/metrics/echo"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// A recorder turns the items that it receives into lines. It is safe for concurrent use.
type recorder struct {
	start    time.Time // of the run, and the time of its input
	discards bool      // keeps no items

	mu      sync.Mutex
	items   []Item
	samples strings.Builder // as prometheus.echo prints them

	sampledTimes map[int64]bool // of the input of a replay; they do not come from the clock
}

func isInput(t reflect.Type) bool {
	switch t {
	case reflect.TypeFor[loki.Receiver](), reflect.TypeFor[args.Receiver](), reflect.TypeFor[pyroscope.Receiver]():
		return true
	}
	return t.Kind() == reflect.Struct && t.Implements(reflect.TypeFor[otlpjson.Input]())
}

// newInput returns a value of type t that leads to r, or nil if t is not the type of an input.
func (r *recorder) newInput(t reflect.Type) any {
	switch t {
	case reflect.TypeFor[loki.Receiver]():
		return loki.Receiver{Sink: lineRecorder{r}}
	case reflect.TypeFor[pyroscope.Receiver]():
		return pyroscope.Receiver{Sink: profileRecorder{r}}
	case reflect.TypeFor[args.Receiver]():
		return args.Receiver{Sink: echo.New(r, echo.Text)}
	}

	if isInput(t) {
		return reflect.Zero(t).Interface().(otlpjson.Input).Codec().NewInput(r.addOTLP)
	}
	return nil
}

// NewDiscardingInput returns a value of type t that drops its data, or nil if t is not the type of an input.
func NewDiscardingInput(t reflect.Type) any {
	switch t {
	case reflect.TypeFor[loki.Receiver]():
		return loki.Receiver{Sink: logs.Fanout(nil)}
	case reflect.TypeFor[args.Receiver]():
		return args.Receiver{Sink: telemetry.Fanout(nil)}
	}
	return (&recorder{discards: true}).newInput(t)
}

func (r *recorder) addItem(item Item) {
	if r.discards {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.items = append(r.items, item)
}

// Write receives samples as text.
func (r *recorder) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.samples.Write(p)
}

// isCurrent reports whether a time in Unix ns comes from the clock during the run.
func (r *recorder) isCurrent(ns int64) bool {
	return !r.sampledTimes[ns] && ns >= r.start.Add(-time.Second).UnixNano() && ns <= time.Now().UnixNano()
}

// listItems returns the output. Samples and data points are sorted, since their order is not defined.
func (r *recorder) listItems() []string {
	var ordered, unordered []string
	for _, item := range r.items {
		if strings.HasPrefix(item.Text, "metric ") {
			unordered = append(unordered, item.Text)
		} else {
			ordered = append(ordered, item.Text)
		}
	}

	for line := range strings.Lines(r.samples.String()) {
		line = strings.TrimPrefix(line, "# native histogram: ")
		if line[0] != '#' {
			unordered = append(unordered, line[:max(strings.LastIndexByte(line, ' '), 0)]) // without the time
		}
	}

	slices.Sort(unordered)
	return append(ordered, unordered...)
}

type lineRecorder struct{ *recorder }

func (r lineRecorder) Append(_ context.Context, list []logs.Entry) error {
	for _, e := range list {
		text := e.Stream.Labels.String()
		timeNs := int64(0)
		if !r.isCurrent(e.Time) {
			timeNs = e.Time
			text = time.Unix(0, e.Time).UTC().Format(time.RFC3339Nano) + " " + text
		}
		if !e.Meta.IsEmpty() {
			text += " metadata=" + e.Meta.String()
		}

		r.addItem(Item{
			Text:   fmt.Sprintf("%s %s", text, e.Line),
			Stream: e.Stream.Labels,
			Keys:   [3]string{formatKey(e.At), r.formatTimeKey(e.Time), string(e.Line)},
			meta:   e.Meta.Copy(),
			timeNs: timeNs,
		})
	}
	return nil
}

type profileRecorder struct{ *recorder }

func (r profileRecorder) Append(_ context.Context, list []profiles.Profile) error {
	for _, p := range list {
		r.addItem(Item{Text: p.Labels.String()})
	}
	return nil
}
