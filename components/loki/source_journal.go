package loki

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/journal"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceJournal returns the component type loki.source.journal.
func SourceJournal() component.Kind {
	return component.Of[journalArguments, component.None]("loki.source.journal", newSourceJournal).
		As(accounting.RoleSource, component.OnlyReads, component.NamesLogJob, component.StoresPositions).Shows(live.Logs)
}

// journalArguments are the arguments of loki.source.journal.
type journalArguments struct {
	FormatAsJSON bool              `alloy:"format_as_json,attr,optional"` // lines contain all fields, not only the message
	MaxAge       time.Duration     `alloy:"max_age,attr,optional"`        // at the first start; 0: no limit
	Path         string            `alloy:"path,attr,optional"`           // "": systemd's default directories
	Matches      string            `alloy:"matches,attr,optional"`        // FIELD=value …
	ForwardTo    []Receiver        `alloy:"forward_to,attr"`
	RelabelRules args.RuleSet      `alloy:"relabel_rules,attr,optional"`
	Labels       map[string]string `alloy:"labels,attr,optional"` // added to every line; job defaults to the component ID

	LegacyPosition *legacyPosition `alloy:"legacy_position,block,optional"`
}

// legacyPosition is the legacy_position block. It locates the read position that Promtail or
// Grafana Agent saved.
type legacyPosition struct {
	File string `alloy:"file,attr"`
	Name string `alloy:"name,attr"` // the job name
}

// SetToDefault sets the documented defaults.
func (a *journalArguments) SetToDefault() { *a = journalArguments{MaxAge: 7 * time.Hour} }

// Validate reports all invalid arguments.
func (a *journalArguments) Validate() error {
	errs := []error{journal.Config{Matches: a.Matches, MaxAge: a.MaxAge}.Validate()}
	for name := range a.Labels {
		if !model.LegacyValidation.IsValidLabelName(name) {
			errs = append(errs, errors.New("labels: "+name+" is not a valid label name: use letters, digits and _"))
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

// A sourceJournal implements loki.source.journal.
type sourceJournal struct {
	env     component.Env
	journal *journal.Journal
}

func newSourceJournal(env component.Env, a journalArguments) (component.Instance[journalArguments], error) {
	c := &sourceJournal{env: env}
	c.journal = journal.New(c.buildConfig(a))
	return c, nil
}

func (j *sourceJournal) buildConfig(a journalArguments) journal.Config {
	cfg := journal.Config{
		Path:     a.Path,
		Matches:  a.Matches,
		MaxAge:   a.MaxAge,
		JSON:     a.FormatAsJSON,
		Labels:   a.buildLabels(telemetry.ToAlloyID(j.env.ID)),
		Rules:    args.Rules(a.RelabelRules),
		Next:     Sinks(a.ForwardTo),
		ID:       j.env.ID,
		Dir:      j.env.Dir,
		Log:      j.env.Log,
		Registry: j.env.Registry,
		Live:     j.env.Live,
		Flow:     j.env.Flow,
	}
	if l := a.LegacyPosition; l != nil {
		cfg.Legacy = journal.Legacy{File: l.File, Job: l.Name}
	}
	return cfg
}

// Run reads the journal until ctx is done.
func (j *sourceJournal) Run(ctx context.Context) error { return j.journal.Run(ctx) }

// Update applies new arguments. Reading resumes after the last accepted entry.
func (j *sourceJournal) Update(a journalArguments) error {
	j.journal.Update(j.buildConfig(a))
	return nil
}

// Health reports read errors.
func (j *sourceJournal) Health() component.Health {
	s := j.journal.Status()
	if s.Err != nil {
		return component.Health{State: component.Unhealthy, Message: s.Err.Error(), Since: s.Since}
	}
	return component.Health{State: component.Healthy, Message: "reading the journal", Since: s.Since}
}

// journalDebug is the debug information on the component's page.
type journalDebug struct {
	Cursor    string    `alloy:"cursor,attr,optional"`     // of the last accepted entry; usable with journalctl
	LastEntry time.Time `alloy:"last_entry,attr,optional"` // its time
	OpenFiles int       `alloy:"open_files,attr"`
}

// DebugInfo shows the read position.
func (j *sourceJournal) DebugInfo() any {
	s := j.journal.Status()
	return journalDebug{Cursor: s.Cursor, LastEntry: s.Time, OpenFiles: s.Files}
}
