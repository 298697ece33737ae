package exportercore

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

// An outcome collects the evidence that an exporter's scrape has failed. Exporters respond with
// status 200 while their server is down: they set a metric such as pg_up, and log the cause.
type outcome struct {
	mu      sync.Mutex
	symptom string // the metric that shows the outage
	logged  string // the first error since the last scrape
	cause   string // the cause of the current outage

	incompleteAt time.Time // of the last scrape, if it had errors but was no outage
}

type outcomeKey struct{}

// noticeDuration is how long an outage is reported after the last scrape, which may have moved to another node.
const noticeDuration = 5 * time.Minute

var upMetric = regexp.MustCompile(`^([a-z]+_)?up$`)

// inspectFamilies passes the result of Gather to the outcome in ctx, if there is one.
func inspectFamilies(ctx context.Context, families []*dto.MetricFamily, err error) {
	o, ok := ctx.Value(outcomeKey{}).(*outcome)
	if !ok {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		o.logged = cmp.Or(o.logged, err.Error())
	}

	for _, f := range families {
		isUp := upMetric.MatchString(f.GetName())
		for _, m := range f.GetMetric() {
			if isUp && m.GetGauge().GetValue()+m.GetUntyped().GetValue() == 0 {
				o.symptom = f.GetName() + " is 0"
			}
			if f.GetName() == "redis_exporter_last_scrape_error" && len(m.GetLabel()) == 1 {
				o.logged = cmp.Or(o.logged, m.GetLabel()[0].GetValue())
			}
		}
	}
}

// commit records a scrape in the ledger.
func (o *outcome) commit(ledger *accounting.Ledger) {
	o.mu.Lock()
	symptom := o.symptom
	logged := o.logged
	cause := ""
	if symptom != "" {
		cause = cmp.Or(logged, o.cause, symptom)
	}
	o.symptom = ""
	o.logged = ""
	o.cause = cause
	o.mu.Unlock()

	e := accounting.Entry{
		Unit:    accounting.Scrapes,
		Failure: accounting.Failure{Error: cmp.Or(cause, logged), Example: symptom},
	}
	var span time.Duration
	switch {
	case cause != "":
		e.Failed = 1
		span = noticeDuration
	case logged != "":
		e.Out = 1
		e.Errors = 1
	default:
		e.Out = 1
	}

	ledger.Add(e)
	ledger.SetNotice(accounting.Finding{Kind: accounting.IsDown, Reason: cause}, span)
	o.reportIncomplete(ledger.Conditions(), e)
}

// minRareInterval is the scrape interval from which the ledger may have too few recent scrapes to
// report their errors: it needs three.
const minRareInterval = accounting.LossPeriod / 3

// reportIncomplete reports errors in two successive scrapes that are too far apart for the ledger.
func (o *outcome) reportIncomplete(to *condition.Set, scrape accounting.Entry) {
	const endpoint = "some metrics"

	o.mu.Lock()
	previous := o.incompleteAt
	o.incompleteAt = time.Time{}
	if scrape.Errors > 0 {
		o.incompleteAt = time.Now()
	}
	o.mu.Unlock()

	switch {
	case scrape.Errors == 0:
		to.Clear(condition.InputUnreadable, endpoint)
	case !previous.IsZero() && time.Since(previous) >= minRareInterval:
		to.Record(condition.Condition{Code: condition.InputUnreadable, Endpoint: endpoint, Detail: scrape.Failure.Error})
	}
}

// An errorRecorder is a log handler that also passes errors to an outcome.
type errorRecorder struct {
	slog.Handler
	outcome *outcome
}

func (e errorRecorder) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelError || e.Handler.Enabled(ctx, level)
}

func (e errorRecorder) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelError {
		text := r.Message
		for a := range r.Attrs {
			if a.Key == "err" || a.Key == "error" {
				text = fmt.Sprintf("%s: %s", text, a.Value)
			}
		}

		e.outcome.mu.Lock()
		e.outcome.logged = cmp.Or(e.outcome.logged, text)
		e.outcome.mu.Unlock()
	}
	return e.Handler.Handle(ctx, r)
}

func (e errorRecorder) WithAttrs(attrs []slog.Attr) slog.Handler {
	return errorRecorder{e.Handler.WithAttrs(attrs), e.outcome}
}

func (e errorRecorder) WithGroup(name string) slog.Handler {
	return errorRecorder{e.Handler.WithGroup(name), e.outcome}
}
