package exporter

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/snmp_exporter/config"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/snmp"
	"github.com/divvy-collector/divvy/exporters/snmp/snmpconfig"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// SNMP returns the component type prometheus.exporter.snmp.
func SNMP() component.Kind { return exportercore.NewKind("snmp", openSNMP, component.NamesInstance) }

type snmpArguments struct {
	// Modules and auths, in snmp_exporter's format; if neither field is set, the built-in ones
	// apply. The file is read when the arguments change.
	Config     alloytypes.OptionalSecret `alloy:"config,attr,optional"`
	ConfigFile string                    `alloy:"config_file,attr,optional"`
	Merge      string                    `alloy:"config_merge_strategy,attr,optional"` // replace or merge

	Concurrency int           `alloy:"concurrency,attr,optional"`
	Targets     []args.Target `alloy:"targets,attr,optional"`
	Blocks      []snmpTarget  `alloy:"target,block,optional"`
	Walks       []snmpWalk    `alloy:"walk_param,block,optional"`
}

type snmpTarget struct {
	Name    string            `alloy:",label"`
	Address string            `alloy:"address,attr"`
	Module  string            `alloy:"module,attr,optional"` // comma-separated
	Auth    string            `alloy:"auth,attr,optional"`
	Walk    string            `alloy:"walk_params,attr,optional"`
	Context string            `alloy:"snmp_context,attr,optional"`
	Labels  map[string]string `alloy:"labels,attr,optional"`
}

type snmpWalk struct {
	Label          string        `alloy:",label"`
	Name           string        `alloy:"name,attr,optional"` // empty: the label
	MaxRepetitions uint32        `alloy:"max_repetitions,attr,optional"`
	Retries        int           `alloy:"retries,attr,optional"`
	Timeout        time.Duration `alloy:"timeout,attr,optional"`
	Unconnected    bool          `alloy:"use_unconnected_udp_socket,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *snmpArguments) SetToDefault() { *a = snmpArguments{Merge: "replace", Concurrency: 1} }

// SetToDefault sets the documented defaults.
func (w *snmpWalk) SetToDefault() {
	*w = snmpWalk{MaxRepetitions: 25, Retries: 3, Timeout: 5 * time.Second}
}

// Validate reports invalid modules and targets.
func (a *snmpArguments) Validate() error {
	_, targetsErr := a.buildTargets()
	errs := []error{targetsErr}

	if a.ConfigFile != "" && a.Config.Value != "" {
		errs = append(errs, errors.New("config and config_file: set one of them"))
	}
	if a.Merge != "replace" && a.Merge != "merge" {
		errs = append(errs, fmt.Errorf("config_merge_strategy must be replace or merge, not %q", a.Merge))
	}

	if _, err := snmpconfig.Parse([]byte(a.Config.Value)); err != nil {
		errs = append(errs, explainModulesError([]byte(a.Config.Value), err))
	}
	return errors.Join(errs...)
}

func (a *snmpArguments) buildTargets() ([]exportercore.Target, error) {
	list, err := exportercore.ParseTargets(a.Targets, "module", "auth", "walk_params", "snmp_context")
	for _, t := range list {
		t.Params["name"] = t.Name
		delete(t.Labels, "target") // as in Alloy
	}

	if len(a.Targets) > 0 && len(a.Blocks) > 0 {
		err = errors.New("use targets or target blocks, not both")
	}
	for _, b := range a.Blocks {
		list = append(list, exportercore.Target{Name: b.Name, Labels: b.Labels, Params: map[string]string{
			"target":       b.Address,
			"module":       b.Module,
			"auth":         b.Auth,
			"walk_params":  b.Walk,
			"snmp_context": b.Context,
			"name":         b.Name,
		}})
	}
	return list, err
}

// loadConfig returns the effective modules and auths.
func (a *snmpArguments) loadConfig() (*config.Config, error) {
	text := []byte(a.Config.Value)
	if a.ConfigFile != "" {
		var err error
		if text, err = charset.ReadStream(a.ConfigFile); err != nil {
			return nil, fmt.Errorf("read config_file: %w", err)
		}
	}
	if len(text) == 0 {
		return snmp.Known(), nil
	}

	custom, err := snmpconfig.Parse(text)
	if err != nil {
		return nil, explainModulesError(text, err)
	}
	if a.Merge == "merge" {
		return snmp.Merge(snmp.Known(), custom), nil
	}
	return custom, nil
}

func openSNMP(env component.Env, a snmpArguments) (*exportercore.Source, error) {
	targets, err := a.buildTargets()
	if err != nil {
		return nil, err
	}

	e := &snmp.Exporter{Walks: map[string]snmp.Walk{}, AtOnce: a.Concurrency, Log: env.Log}
	for _, w := range a.Walks {
		for _, name := range []string{w.Label, w.Name} {
			e.Walks[name] = snmp.Walk{
				MaxRepetitions: w.MaxRepetitions,
				Retries:        w.Retries,
				Timeout:        w.Timeout,
				Unconnected:    w.Unconnected,
			}
		}
	}
	delete(e.Walks, "")

	if e.Config, err = a.loadConfig(); err != nil {
		return nil, err
	}

	for _, t := range targets {
		if _, ok := e.Walks[t.Params["walk_params"]]; !ok && t.Params["walk_params"] != "" {
			env.Log.Warn("there is no such walk_param block: using the walk parameters of the target's module",
				"walk_param", t.Params["walk_params"], "target", t.Name)
		}
	}

	usesCredentials := func(q url.Values) bool {
		return hasSNMPCredentials(e.Config.Auths[cmp.Or(q.Get("auth"), "public_v2")])
	}
	return &exportercore.Source{Instance: env.ID, Targets: targets, Metrics: guardCredentials(e, targets, usesCredentials)}, nil
}
