package loki

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/journal"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceJournal is the kind loki.source.journal.
func SourceJournal() component.Kind {
	return component.Of[journalArguments, component.None]("loki.source.journal", newSourceJournal).Shows(live.Logs)
}

// journalArguments are the arguments of loki.source.journal.
type journalArguments struct {
	FormatAsJSON bool              `alloy:"format_as_json,attr,optional"` // lines are all fields, not the message alone
	MaxAge       time.Duration     `alloy:"max_age,attr,optional"`        // of the first entry; 0: any age
	Path         string            `alloy:"path,attr,optional"`           // "": where systemd keeps the journal
	Matches      string            `alloy:"matches,attr,optional"`        // FIELD=value …
	ForwardTo    []Receiver        `alloy:"forward_to,attr"`
	RelabelRules args.RuleSet      `alloy:"relabel_rules,attr,optional"`
	Labels       map[string]string `alloy:"labels,attr,optional"` // of every line; job defaults to the component ID

	LegacyPosition *legacyPosition `alloy:"legacy_position,block,optional"`
}

// legacyPosition is the block legacy_position: where Promtail or Grafana Agent have saved
// how far they had read.
type legacyPosition struct {
	File string `alloy:"file,attr"`
	Name string `alloy:"name,attr"` // of the job
}

// SetToDefault sets the documented defaults.
func (a *journalArguments) SetToDefault() { *a = journalArguments{MaxAge: 7 * time.Hour} }

// Validate reports everything that is wrong, joined.
func (a *journalArguments) Validate() error {
	errs := []error{journal.Config{Matches: a.Matches, MaxAge: a.MaxAge}.Validate()}
	for name := range a.Labels {
		if !model.LegacyValidation.IsValidLabelName(name) {
			errs = append(errs, errors.New("labels: "+name+" is not the name of a label: use letters, digits and _"))
		}
	}
	return errors.Join(errs...)
}

// buildLabels returns the labels of every line. The label job defaults to the component ID.
func (a *journalArguments) buildLabels(id string) telemetry.Labels {
	all := map[string]string{"job": id}
	for name, value := range a.Labels {
		all[name] = telemetry.Text(value)
	}
	return labels.FromMap(all)
}

// A sourceJournal is one loki.source.journal.
type sourceJournal struct {
	env     component.Env
	journal *journal.Journal
}

func newSourceJournal(env component.Env, a journalArguments) (component.Instance[journalArguments], error) {
	c := &sourceJournal{env: env}
	c.journal = journal.New(c.buildConfig(a))
	return c, nil
}

// buildConfig returns what the engine is to do.
func (c *sourceJournal) buildConfig(a journalArguments) journal.Config {
	rules := args.Rules(a.RelabelRules)
	for _, r := range rules {
		r.NameValidationScheme = model.LegacyValidation // that of Loki
	}
	cfg := journal.Config{
		Path: a.Path, Matches: a.Matches, MaxAge: a.MaxAge, JSON: a.FormatAsJSON,
		Labels: a.buildLabels(c.env.ID), Rules: rules, Next: Sinks(a.ForwardTo),
		ID: c.env.ID, Dir: c.env.Dir, Log: c.env.Log, Registry: c.env.Registry, Live: c.env.Live, Flow: c.env.Flow,
	}
	if l := a.LegacyPosition; l != nil {
		cfg.Legacy = journal.Legacy{File: l.File, Job: l.Name}
	}
	return cfg
}

// Run reads the journal until ctx is done.
func (c *sourceJournal) Run(ctx context.Context) error { return c.journal.Run(ctx) }

// Update goes on with other arguments behind the last entry that was taken.
func (c *sourceJournal) Update(a journalArguments) error {
	c.journal.Update(c.buildConfig(a))
	return nil
}

// Health says what cannot be read.
func (c *sourceJournal) Health() component.Health {
	s := c.journal.Status()
	if s.Err != nil {
		return component.Health{State: component.Unhealthy, Message: s.Err.Error(), Since: s.Since}
	}
	return component.Health{State: component.Healthy, Message: "the journal is read", Since: s.Since}
}

// journalDebug is what the component page shows.
type journalDebug struct {
	Cursor    string    `alloy:"cursor,attr,optional"`     // of the last entry that was taken; journalctl knows it
	LastEntry time.Time `alloy:"last_entry,attr,optional"` // its time
	OpenFiles int       `alloy:"open_files,attr"`
}

// DebugInfo shows how far the journal was read.
func (c *sourceJournal) DebugInfo() any {
	s := c.journal.Status()
	return journalDebug{Cursor: s.Cursor, LastEntry: s.Time, OpenFiles: s.Files}
}
