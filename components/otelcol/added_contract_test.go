package otelcol

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configoptional"
	"go.opentelemetry.io/collector/config/configretry"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/exporterhelper"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

type modelConfig struct {
	Endpoint string                                                   `mapstructure:"endpoint"`
	Queue    configoptional.Optional[exporterhelper.QueueBatchConfig] `mapstructure:"sending_queue"`
	Retry    configretry.BackOffConfig                                `mapstructure:"retry_on_failure"`
}

// A modelCall is one attempt of a modelExporter.
type modelCall struct {
	ctx    context.Context
	config *modelConfig
	number int    // from 1
	names  string // of the metrics, one letter each
}

// A modelExporter is an added exporter of metrics that records its calls. It needs a synctest bubble.
type modelExporter struct {
	respond           func(modelCall) error
	usesHelperRetries bool
	options           []exporterhelper.Option

	node *node

	mu    sync.Mutex
	calls []string
	times []time.Time
}

func (e *modelExporter) newFactory() exporter.Factory {
	create := func(ctx context.Context, s exporter.Settings, c component.Config) (exporter.Metrics, error) {
		cfg := c.(*modelConfig)
		options := append([]exporterhelper.Option{exporterhelper.WithTimeout(exporterhelper.TimeoutConfig{})}, e.options...)
		if e.usesHelperRetries {
			options = append(options, exporterhelper.WithRetry(cfg.Retry))
		}

		push := func(ctx context.Context, d pmetric.Metrics) error { return e.push(ctx, cfg, d) }
		return exporterhelper.NewMetrics(ctx, s, cfg, push, options...)
	}
	newConfig := func() component.Config {
		return &modelConfig{Queue: configoptional.Some(exporterhelper.NewDefaultQueueConfig()), Retry: configretry.NewDefaultBackOffConfig()}
	}
	return exporter.NewFactory(component.MustNewType("added"), newConfig, exporter.WithMetrics(create, component.StabilityLevelBeta))
}

func (e *modelExporter) push(ctx context.Context, cfg *modelConfig, d pmetric.Metrics) error {
	call := modelCall{ctx: ctx, config: cfg}
	for _, r := range d.ResourceMetrics().All() {
		call.names += r.ScopeMetrics().At(0).Metrics().At(0).Name()
	}
	if call.names == "" { // a probe
		return nil
	}

	e.mu.Lock()
	e.calls = append(e.calls, call.names)
	e.times = append(e.times, time.Now())
	call.number = len(e.calls)
	e.mu.Unlock()
	return e.respond(call)
}

func buildModelConfig(arguments string) string {
	return fmt.Sprintf("test.source \"x\" { to = otelcol.exporter.added.x.input }\notelcol.exporter.added \"x\" { %s }", arguments)
}

// start runs a node, and sends it a request for each text.
func (e *modelExporter) start(t *testing.T, arguments string, requests ...string) {
	type sourceArguments struct {
		To Consumer `alloy:"to,attr"`
	}
	inputs := make(chan *otel.Gate, 1)
	source := kinds.Of[sourceArguments, struct{}]("test.source", func(_ kinds.Env, a sourceArguments) (kinds.Instance[sourceArguments], error) {
		inputs <- a.To.Door
		return stubComponent[sourceArguments]{}, nil
	})

	e.node = startNode(t, t.TempDir(), buildModelConfig(arguments), source, Exporter("added", e.newFactory))
	input := <-inputs
	for _, names := range requests {
		if err := input.Metrics(t.Context(), newLetterMetrics(names)); err != nil {
			t.Fatal(err)
		}
	}
}

// expectCalls compares the calls of the next hour, and the dropped points.
func (e *modelExporter) expectCalls(t *testing.T, want string, wantDropped float64) {
	t.Helper()
	time.Sleep(time.Hour)

	dropped := 0.0
	families, _ := e.node.registry.Gather()
	for _, f := range families {
		if f.GetName() == "divvy_otel_rejected_items_total" {
			dropped += f.Metric[0].GetCounter().GetValue()
		}
	}

	e.node.stop()
	if got := strings.Join(e.calls, " "); got != want || dropped != wantDropped {
		t.Fatalf("got the calls %q and %g dropped points, want %q and %g", got, dropped, want, wantDropped)
	}
}

// newLetterMetrics returns a point for each letter.
func newLetterMetrics(names string) pmetric.Metrics {
	d := pmetric.NewMetrics()
	for _, name := range names {
		m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
		m.SetName(string(name))
		m.SetEmptyGauge().DataPoints().AppendEmpty()
	}
	return d
}

// respondInTurn returns the errors, and then nil.
func respondInTurn(errs ...error) func(modelCall) error {
	return func(c modelCall) error {
		if c.number > len(errs) {
			return nil
		}
		return errs[c.number-1]
	}
}

var errUnavailable = errors.New("503 Service Unavailable")

func TestAddedExporterRetriesOnlyTheFailedData(t *testing.T) {
	for _, usesHelperRetries := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			e := &modelExporter{usesHelperRetries: usesHelperRetries, respond: respondInTurn(
				consumererror.NewMetrics(errUnavailable, newLetterMetrics("bc")),
				errUnavailable,
				consumererror.NewMetrics(errUnavailable, newLetterMetrics("c")))}
			e.start(t, "", "abc")
			e.expectCalls(t, "abc bc bc c", 0)
		})
	}
}

func TestAddedExporterDropsOnlyTheFailedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &modelExporter{respond: respondInTurn(
			consumererror.NewPermanent(consumererror.NewMetrics(errors.New("invalid"), newLetterMetrics("b"))))}
		e.start(t, "", "abc")
		e.expectCalls(t, "abc", 1)
	})
}

func TestAddedExporterWaitsAsLongAsItAsks(t *testing.T) {
	f := func(cause error, want string) {
		synctest.Test(t, func(t *testing.T) {
			e := &modelExporter{respond: respondInTurn(exporterhelper.NewThrottleRetry(cause, 90*time.Second))}
			e.start(t, "", "ab")
			e.expectCalls(t, want, 0)

			if delay := e.times[1].Sub(e.times[0]); delay != 90*time.Second {
				t.Errorf("%s: the retry came after %s", want, delay)
			}
		})
	}

	f(errUnavailable, "ab ab")
	f(consumererror.NewMetrics(errUnavailable, newLetterMetrics("b")), "ab b")
}

func TestAddedExporterRepeatsNothingAfterAPermanentError(t *testing.T) {
	f := func(arguments, want string, wantDropped float64) {
		synctest.Test(t, func(t *testing.T) {
			e := &modelExporter{respond: func(c modelCall) error {
				time.Sleep(time.Second) // the other requests queue up
				if strings.Contains(c.names, "x") {
					return consumererror.NewPermanent(errors.New("invalid"))
				}
				return nil
			}}
			e.start(t, arguments, "a", "b", "x", "c")
			e.expectCalls(t, want, wantDropped)
		})
	}

	f("", "a b x c", 1)
	f("sending_queue { batch { } }", "abxc", 4)
}

func TestAddedExporterKeepsTheContextOfItsStartUntilShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var startCtx context.Context
		atShutdown := errors.New("there was no shutdown")
		start := func(ctx context.Context, _ component.Host) error {
			startCtx = ctx
			return nil
		}
		shutdown := func(context.Context) error {
			atShutdown = startCtx.Err()
			return nil
		}

		e := &modelExporter{respond: respondInTurn()}
		e.options = []exporterhelper.Option{exporterhelper.WithStart(start), exporterhelper.WithShutdown(shutdown)}
		e.start(t, "", "a")
		e.expectCalls(t, "a", 0)

		if atShutdown != nil {
			t.Error(atShutdown)
		}
	})
}

// retryItself models an exporter with its own loop, which reports each failure as permanent in the end.
func retryItself(c modelCall, isUp func() bool) error {
	retry := c.config.Retry
	for start := time.Now(); !isUp(); {
		hasExpired := retry.MaxElapsedTime > 0 && time.Since(start) > retry.MaxElapsedTime
		if !retry.Enabled || hasExpired || !backoff.Sleep(c.ctx, retry.InitialInterval) {
			return consumererror.NewPermanent(errUnavailable)
		}
	}
	return nil
}

func TestAddedExporterRetriesByItselfThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(20 * time.Minute)
		e := &modelExporter{respond: func(c modelCall) error {
			return retryItself(c, func() bool { return time.Now().After(end) })
		}}
		e.start(t, "", "a")
		e.expectCalls(t, "a", 0)
	})
}

func TestReloadEndsTheRetriesOfAnAddedExporter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &modelExporter{respond: func(c modelCall) error {
			return retryItself(c, func() bool { return c.config.Endpoint == "right" })
		}}
		e.start(t, `endpoint = "wrong"`, "a")
		time.Sleep(time.Minute)

		e.node.load(buildModelConfig(`endpoint = "right"`))
		e.expectCalls(t, "a a", 0)
	})
}

func TestRetriesOfAnAddedExporterAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &modelExporter{usesHelperRetries: true, respond: func(modelCall) error { return errUnavailable }}
		e.start(t, "", "a")
		defer e.node.stop()
		time.Sleep(time.Minute)

		hasCause := func(c condition.Condition) bool { return strings.Contains(c.Detail, errUnavailable.Error()) }
		if list := e.node.ListConditions(); !slices.ContainsFunc(list, hasCause) {
			t.Errorf("got %+v", list)
		}
	})
}
