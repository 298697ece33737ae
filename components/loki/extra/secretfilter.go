package extra

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/secretfilter"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SecretFilter returns the component type loki.secretfilter.
func SecretFilter() component.Kind {
	return component.Of[secretFilterArguments, secretFilterExports]("loki.secretfilter", newSecretFilter).
		As(accounting.RoleProcessor, component.RunsOffline).At(component.PublicPreview).Shows(live.Logs)
}

// secretFilterArguments are the arguments of loki.secretfilter.
type secretFilterArguments struct {
	ForwardTo         []loki.Receiver `alloy:"forward_to,attr"`
	GitleaksConfig    string          `alloy:"gitleaks_config,attr,optional"`    // a file; "": the default rules
	OriginLabel       string          `alloy:"origin_label,attr,optional"`       // its value becomes a metric label
	RedactWith        string          `alloy:"redact_with,attr,optional"`        // may contain $SECRET_NAME and $SECRET_HASH
	RedactPercent     uint            `alloy:"redact_percent,attr,optional"`     // if there is no redact_with; 0: 80
	Rate              float64         `alloy:"rate,attr,optional"`               // the fraction of lines that are scanned
	ProcessingTimeout time.Duration   `alloy:"processing_timeout,attr,optional"` // per line; 0: no limit
	DropOnTimeout     bool            `alloy:"drop_on_timeout,attr,optional"`
	LabelTimedOut     bool            `alloy:"label_timed_out,attr,optional"`
}

const defaultRedactPercent = 80

// SetToDefault sets the documented defaults.
func (a *secretFilterArguments) SetToDefault() {
	*a = secretFilterArguments{Rate: 1, RedactPercent: defaultRedactPercent}
}

// Validate reports values out of range.
func (a *secretFilterArguments) Validate() error {
	switch {
	case !(a.Rate >= 0 && a.Rate <= 1):
		return fmt.Errorf("rate is %v: it is the share of lines to search, from 0 to 1", a.Rate)
	case a.RedactPercent > 100:
		return fmt.Errorf("redact_percent is %d: it is how much of a secret is hidden, from 1 to 100", a.RedactPercent)
	case a.ProcessingTimeout < 0:
		return errors.New("processing_timeout must not be negative")
	}
	return nil
}

// secretFilterExports are the exports of loki.secretfilter.
type secretFilterExports struct {
	Receiver loki.Receiver `alloy:"receiver,attr"`
}

// lokiSecretFilter implements loki.secretfilter.
type lokiSecretFilter struct {
	filter       *secretfilter.Filter
	defaultRules *secretfilter.RuleSet // the built-in gitleaks rules; nil until first needed
}

func newSecretFilter(env component.Env, a secretFilterArguments) (component.Instance[secretFilterArguments], error) {
	c := &lokiSecretFilter{}
	cfg, err := c.buildConfig(a)
	if err != nil {
		return nil, err
	}

	cfg.Registry = env.Registry
	cfg.Log = env.Log
	cfg.Live = env.Live
	cfg.Flow = env.Flow
	c.filter = secretfilter.New(cfg)

	env.Export(secretFilterExports{loki.Receiver{ID: env.ID, Sink: c.filter}})
	return c, nil
}

func (f *lokiSecretFilter) buildConfig(a secretFilterArguments) (secretfilter.Config, error) {
	set, err := f.loadRules(a.GitleaksConfig)
	if err != nil {
		return secretfilter.Config{}, fmt.Errorf("gitleaks_config: %w", err)
	}

	percent := int(a.RedactPercent)
	if percent == 0 {
		percent = defaultRedactPercent
	}

	return secretfilter.Config{
		Rules:       set,
		With:        a.RedactWith,
		Percent:     percent,
		Rate:        a.Rate,
		OriginLabel: a.OriginLabel,
		Timeout:     a.ProcessingTimeout,
		DropLate:    a.DropOnTimeout,
		LabelLate:   a.LabelTimedOut,
		Next:        logs.Fanout(loki.Sinks(a.ForwardTo)),
	}, nil
}

// loadRules reads the named file on every call. If name is empty, it returns the default rules.
func (f *lokiSecretFilter) loadRules(name string) (set *secretfilter.RuleSet, err error) {
	if name != "" {
		return secretfilter.ReadRules(name)
	}

	if f.defaultRules == nil {
		f.defaultRules, err = secretfilter.DefaultRules()
	}
	return f.defaultRules, err
}

// Run only waits for ctx: lines are forwarded during Append.
func (f *lokiSecretFilter) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update applies new arguments and reloads the rules.
func (f *lokiSecretFilter) Update(a secretFilterArguments) error {
	cfg, err := f.buildConfig(a)
	if err == nil {
		f.filter.Update(cfg)
	}
	return err
}
