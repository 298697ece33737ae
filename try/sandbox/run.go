package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/args/pyroscope"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/rules"
)

// An Input is data for a component. The component determines the format of Text: lines, a metrics
// page, a set of labels on each line, or OTLP as JSON.
type Input struct {
	Component string
	Until     string           // the component whose input is the output; empty: the next one
	Labels    telemetry.Labels // labels of the lines, or added to the labels in Text
	Text      string

	meta   telemetry.Labels // of the lines
	timeNs int64            // of the lines; 0: the start of the run
}

// A run holds the components that one Input passes through.
type run struct {
	config   *Config
	until    string
	recorder *recorder
	started  []*instance // receivers of data come before their sources

	// outputs has a recorder for each component at which a replay ends. It is nil in other runs.
	outputs map[string]*recorder
	tapped  atomic.Int64 // when the latest item of a replay was tapped, Unix ns

	// afterLine is called after each line that is fed to a component. It may be nil.
	afterLine func()
}

type instance struct {
	env     component.Env
	exports any
	stop    func()
}

// Run returns the output items, followed by a line for each stage or component with errors.
func (c *Config) Run(ctx context.Context, in Input) ([]string, error) {
	first, err := c.findRunnable(in.Component)
	if err != nil {
		return nil, err
	}

	if in.Until != "" {
		isDownstream := in.Until != in.Component && c.leadsTo(in.Component, in.Until)
		if !isDownstream {
			return nil, fmt.Errorf("%s does not forward data to %q", in.Component, in.Until)
		}
	}

	return c.newRun(in.Until).processInput(ctx, first, in)
}

func (c *Config) newRun(until string) *run {
	return &run{config: c, until: until, recorder: &recorder{start: time.Now()}}
}

func (r *run) processInput(ctx context.Context, first Component, in Input) ([]string, error) {
	err := r.feedInput(ctx, first, in)
	for _, i := range slices.Backward(r.started) {
		i.stop()
	}

	lines := append(r.recorder.listItems(), r.listErrors()...)
	for i, line := range lines {
		lines[i] = live.Visible(strings.ReplaceAll(line, "\n", `\n`))
	}
	return lines, cmp.Or(err, ctx.Err())
}

// feedInput starts the components and sends the input. It returns parse and start-up errors;
// processing errors are in the ledgers.
func (r *run) feedInput(ctx context.Context, first Component, in Input) error {
	if first.Kind.Data == live.Targets {
		return r.feedTargets(ctx, first, in)
	}

	i, err := r.startComponent(ctx, first)
	if err != nil {
		return err
	}

	switch input := ListInputs(i.exports)[0].(type) {
	case loki.Receiver:
		return r.feedLines(ctx, input.Sink, in)
	case args.Receiver:
		samples, err := parsePage(in)
		return cmp.Or(err, appendSamples(input.Sink, samples, r.recorder.start))
	case pyroscope.Receiver:
		sets, err := parseLabelSets(in)
		for _, lset := range sets {
			err = cmp.Or(err, input.Sink.Append(ctx, []profiles.Profile{{Labels: lset}}))
		}
		return err
	default:
		return r.feedOTLP(ctx, input, in)
	}
}

func (r *run) feedLines(ctx context.Context, sink logs.Sink, in Input) error {
	stream := &logs.Stream{Labels: in.Labels}
	for _, line := range splitLines(in.Text) {
		entry := logs.Entry{Stream: stream, Time: cmp.Or(in.timeNs, r.recorder.start.UnixNano()), Line: []byte(line), Meta: in.meta}
		if err := sink.Append(ctx, []logs.Entry{entry}); err != nil {
			return err
		}
		if r.afterLine != nil {
			r.afterLine()
		}
	}
	return nil
}

func (r *run) feedTargets(ctx context.Context, c Component, in Input) error {
	targets, err := parseLabelSets(in)
	if err != nil {
		return err
	}

	c.Arguments = RewriteArguments(c.Arguments, func(path string, value reflect.Value) reflect.Value {
		if path == "targets" {
			return reflect.ValueOf(args.FromTargets(targets))
		}
		return value
	})
	i, err := r.startComponent(ctx, c)
	if err != nil {
		return err
	}

	for _, t := range rules.Field(i.exports, "output").Interface().([]args.Target) {
		r.recorder.addItem(Item{Text: t.Target.String()})
	}
	return nil
}

// startComponent runs a component, after its receivers. A component is started only once.
func (r *run) startComponent(ctx context.Context, c Component) (_ *instance, err error) {
	if at := slices.IndexFunc(r.started, func(i *instance) bool { return i.env.ID == c.ID }); at >= 0 {
		return r.started[at], nil
	}

	isUnwired := len(ListInputs(c.Arguments)) == 0
	arguments := RewriteArguments(c.Arguments, func(path string, list reflect.Value) reflect.Value {
		if c.Kind.Name == "otelcol.connector.servicegraph" && path == "metrics_flush_interval" {
			return reflect.New(list.Type().Elem()) // it does not flush when it stops, and 0 flushes after each request
		}
		if !isInputList(list) || err != nil {
			return list
		}
		if list.Len() > 0 || isUnwired {
			list, err = r.connectOutputs(ctx, list)
		}
		return list
	})

	i := &instance{}
	i.env = newEnv(c.ID, &i.exports)
	if r.outputs != nil {
		i.env.ReplayTime = r.tapped.Load
	}

	if c.Kind.Name == "otelcol.processor.tail_sampling" && err == nil {
		i.env.Dir, err = os.MkdirTemp("", "divvy-sampler-") // it accepts spans only after storing them
	}
	if err != nil {
		return nil, err
	}

	running, err := c.Kind.Build(i.env, arguments)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", c.ID, err), os.RemoveAll(i.env.Dir))
	}

	ctx, cancel := context.WithCancel(ctx)
	var group supervise.Parallel
	group.Go(func() { _ = running.Run(ctx) })
	i.stop = func() {
		cancel()
		group.Wait()
		_ = os.RemoveAll(i.env.Dir)
	}
	r.started = append(r.started, i)
	return i, nil
}

// connectOutputs replaces a list of placeholders by inputs that lead to the recorder, or discard their data.
func (r *run) connectOutputs(ctx context.Context, placeholders reflect.Value) (reflect.Value, error) {
	if r.outputs != nil {
		return r.connectAll(ctx, placeholders)
	}

	list := reflect.Zero(placeholders.Type())
	inputType := placeholders.Type().Elem()
	if r.until == "" {
		return reflect.Append(list, reflect.ValueOf(r.recorder.newInput(inputType))), nil
	}

	for _, placeholder := range placeholders.Seq2() {
		input := new(recorder).newInput(inputType)
		if id := r.config.byInput[placeholder.Interface()]; id == r.until {
			input = r.recorder.newInput(inputType)
		} else if r.config.leadsTo(id, r.until) {
			next, err := r.config.findRunnable(id)
			if err != nil {
				return list, err
			}
			i, err := r.startComponent(ctx, next)
			if err != nil {
				return list, err
			}
			input = ListInputs(i.exports)[0]
		}
		list = reflect.Append(list, reflect.ValueOf(input))
	}
	return list, nil
}

// errorPrefix begins a line of the output that is not an item.
const errorPrefix = "error in "

// listErrors returns the last error of each account.
func (r *run) listErrors() (lines []string) {
	for _, i := range slices.Backward(r.started) {
		b := i.env.Flow.Ledger().Report(i.env.ID, accounting.Query{Component: i.env.ID}, time.Now())
		for _, a := range slices.Concat(b.Steps, b.Totals) {
			if n := a.Counts.Errors + a.Counts.Failed - a.Counts.Returned; n > 0 && a.Last.Error != "" {
				where := cmp.Or(a.Step, b.Component)
				lines = append(lines, fmt.Sprintf("%s%s, %dx: %s", errorPrefix, where, n, a.Last.Error))
			}
		}
	}
	return lines
}
