package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A Sample is data that a source has forwarded.
type Sample struct {
	Lines    []Line
	Requests []Request
}

// A Request is an OTLP request.
type Request struct {
	Tapped int64 // when the client received it, Unix ns
	JSON   string
}

// HasRequests reports whether s has a request for the receivers in an argument such as output.traces.
func (s Sample) HasRequests(path string) bool {
	return slices.ContainsFunc(s.Requests, func(r Request) bool { return findOutputPath(r.JSON) == path })
}

// findOutputPath returns the argument that lists the receivers of a request.
func findOutputPath(request string) string {
	switch {
	case strings.HasPrefix(request, `{"resourceSpans"`):
		return "output.traces"
	case strings.HasPrefix(request, `{"resourceLogs"`):
		return "output.logs"
	}
	return "output.metrics"
}

// A Line is a log line with its labels.
type Line struct {
	Labels telemetry.Labels
	Meta   telemetry.Labels
	Time   int64 // Unix ns
	Tapped int64 // when the source forwarded it, by the node's clock; Unix ns
	Text   string
}

// CanReplay reports whether a replay runs the components of a type. It ends at all others.
func CanReplay(k component.Kind) bool {
	forwardsLinesOrOTLP := k.Data == live.Logs || k.Data == live.OpenTelemetry
	return canRun(k) && forwardsLinesOrOTLP && !k.Traits.Has(component.ConvertsSamples)
}

// ListReceivers returns the IDs of the components in an argument of a source, such as output.traces.
func (c *Config) ListReceivers(source, path string) (ids []string) {
	at, exists := c.byID[source]
	if !exists {
		return nil
	}

	RewriteArguments(c.Components[at].Arguments, func(other string, value reflect.Value) reflect.Value {
		if other == path && isInputList(value) {
			for _, input := range value.Seq2() {
				ids = append(ids, c.byInput[input.Interface()])
			}
		}
		return value
	})
	return ids
}

// Replay sends a sample to the receivers of a source, which does not run itself. It returns the items
// that reach each component that cannot run, by ID.
func (c *Config) Replay(ctx context.Context, source string, sample Sample) (map[string][]Item, error) {
	r := c.newRun("")
	r.outputs = map[string]*recorder{}
	sample, r.recorder.sampledTimes = sample.separateTimes()

	inputs, err := r.connectSource(ctx, source)
	if err == nil {
		err = cmp.Or(r.replayLines(ctx, inputs, sample.Lines), r.replayRequests(ctx, inputs, sample.Requests))
	}
	for _, i := range slices.Backward(r.started) {
		i.stop()
	}

	items := map[string][]Item{}
	for id, output := range r.outputs {
		items[id] = output.items
	}
	return items, cmp.Or(err, ctx.Err())
}

// connectSource starts the components after a source. It returns their inputs by the path of the
// argument that lists them.
func (r *run) connectSource(ctx context.Context, id string) (inputs map[string][]any, err error) {
	at, exists := r.config.byID[id]
	if !exists {
		return nil, nil
	}
	source := r.config.Components[at]
	if source.Arguments == nil {
		return nil, fmt.Errorf("the receivers of %s need a value that is missing here; set the node's variables", id)
	}

	inputs = map[string][]any{}
	RewriteArguments(source.Arguments, func(path string, value reflect.Value) reflect.Value {
		if !isInputList(value) || err != nil {
			return value
		}

		var list reflect.Value
		list, err = r.connectAll(ctx, value)
		for _, input := range list.Seq2() {
			inputs[path] = append(inputs[path], input.Interface())
		}
		return value
	})
	return inputs, err
}

// connectAll replaces each placeholder by the input of a running component, or else of a recorder.
func (r *run) connectAll(ctx context.Context, placeholders reflect.Value) (reflect.Value, error) {
	list := reflect.Zero(placeholders.Type())
	for _, placeholder := range placeholders.Seq2() {
		input, err := r.connectInput(ctx, placeholder)
		if err != nil {
			return list, err
		}
		list = reflect.Append(list, reflect.ValueOf(input))
	}
	return list, nil
}

func (r *run) connectInput(ctx context.Context, placeholder reflect.Value) (any, error) {
	id, isKnown := r.config.byInput[placeholder.Interface()]
	if !isKnown {
		return nil, errors.New("a receiver is in a module that is not available here")
	}

	if !CanReplay(r.config.Components[r.config.byID[id]].Kind) {
		if r.outputs[id] == nil {
			r.outputs[id] = &recorder{start: r.recorder.start, sampledTimes: r.recorder.sampledTimes}
		}
		return r.outputs[id].newInput(placeholder.Type()), nil
	}

	next, err := r.config.findRunnable(id)
	if err != nil {
		return nil, err
	}
	i, err := r.startComponent(ctx, next)
	if err != nil {
		return nil, err
	}
	return ListInputs(i.exports)[0], nil
}

func (r *run) replayLines(ctx context.Context, inputs map[string][]any, lines []Line) error {
	streams := map[string]*logs.Stream{}
	for i, line := range lines {
		key := line.Labels.String()
		if streams[key] == nil {
			streams[key] = &logs.Stream{Labels: line.Labels}
		}

		r.tapped.Store(line.Tapped)
		for _, input := range inputs["forward_to"] {
			entry := logs.Entry{Stream: streams[key], Time: line.Time, Meta: line.Meta, Line: []byte(line.Text)}
			entry.At = int64(i + 1) // the ID of the Item
			if err := input.(loki.Receiver).Sink.Append(ctx, []logs.Entry{entry}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *run) replayRequests(ctx context.Context, inputs map[string][]any, requests []Request) error {
	for _, request := range requests {
		r.tapped.Store(request.Tapped)
		if err := replayOTLP(ctx, inputs, request.JSON); err != nil {
			return err
		}
	}
	return nil
}
