package exporter

import (
	"context"

	"github.com/ncabatoff/process-exporter/config"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/process"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Process returns the component type prometheus.exporter.process.
func Process() component.Kind { return exportercore.NewKind("process", openProcess) }

type processArguments struct {
	ProcFSPath        string           `alloy:"procfs_path,attr,optional"`
	Children          bool             `alloy:"track_children,attr,optional"`
	Threads           bool             `alloy:"track_threads,attr,optional"`
	Smaps             bool             `alloy:"gather_smaps,attr,optional"`
	Recheck           bool             `alloy:"recheck_on_scrape,attr,optional"`
	RemoveEmptyGroups bool             `alloy:"remove_empty_groups,attr,optional"`
	Matchers          []processMatcher `alloy:"matcher,block,optional"`
}

// A processMatcher assigns processes to a group. A process must match every list that is set.
type processMatcher struct {
	Name    string   `alloy:"name,attr,optional"`    // template of the group's name
	Comm    []string `alloy:"comm,attr,optional"`    // one of these names
	Exe     []string `alloy:"exe,attr,optional"`     // one of these programs, with or without their path
	Cmdline []string `alloy:"cmdline,attr,optional"` // all of these regular expressions
}

// SetToDefault sets the documented defaults.
func (a *processArguments) SetToDefault() {
	*a = processArguments{ProcFSPath: "/proc", Children: true, Threads: true, Smaps: true}
}

// SetToDefault sets the documented default.
func (m *processMatcher) SetToDefault() { *m = processMatcher{Name: "{{.ExeBase}}"} }

// Validate reports invalid matchers, patterns and templates.
func (a *processArguments) Validate() error {
	_, err := a.buildMatcherRules().ToConfig()
	return err
}

func (a *processArguments) buildMatcherRules() (list config.MatcherRules) {
	for _, m := range a.Matchers {
		list = append(list, config.MatcherGroup{Name: m.Name, CommRules: m.Comm, ExeRules: m.Exe, CmdlineRules: m.Cmdline})
	}
	return list
}

func openProcess(env component.Env, a processArguments) (*exportercore.Source, error) {
	if len(a.Matchers) == 0 {
		env.Log.Warn("there is no matcher block, so no process is reported")
	}

	c, err := process.New(process.Settings{
		ProcFS:            a.ProcFSPath,
		Groups:            a.buildMatcherRules(),
		Children:          a.Children,
		Threads:           a.Threads,
		Smaps:             a.Smaps,
		Recheck:           a.Recheck,
		RemoveEmptyGroups: a.RemoveEmptyGroups,
	}, env.Log)
	if err != nil {
		return nil, err
	}

	return &exportercore.Source{
		Metrics: exportercore.NewMetricsHandler("process_exporter", c),
		Run: func(ctx context.Context) {
			c.Begin()
			<-ctx.Done()
		},
	}, nil
}
