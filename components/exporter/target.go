package exporter

import (
	"cmp"
	"fmt"
	"maps"
	"os"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/internal/base/alloyid"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Exports are the scrape targets of an exporter.
type Exports struct {
	Targets []args.Target `alloy:"targets,attr"`
}

// A target is one target of a multi-target exporter.
type target struct {
	name   string            // the suffix of the job label
	labels map[string]string // set by the user; the exporter's labels override them
	params map[string]string // URL parameters of the scrape; empty ones are omitted
}

// exportTargets exports the targets in list, or a single target if list is nil. All have the
// in-memory address that only the components of this process can dial.
func exportTargets(env component.Env, name, instance string, list []target) {
	common := buildCommonLabels(env, name, instance)
	if list == nil {
		env.Export(Exports{Targets: []args.Target{args.FromMap(common)}})
		return
	}

	out := make([]args.Target, 0, len(list))
	for _, t := range list {
		labels := map[string]string{}
		maps.Copy(labels, t.labels)
		maps.Copy(labels, common)
		labels["job"] += "/" + t.name
		for param, value := range t.params {
			if value != "" {
				labels["__param_"+param] = value
			}
		}
		out = append(out, args.FromMap(labels))
	}
	env.Export(Exports{Targets: out})
}

// buildCommonLabels returns the labels that all targets of an exporter have.
func buildCommonLabels(env component.Env, name, instance string) map[string]string {
	return map[string]string{
		"__address__":           env.MemoryAddr,
		"__scheme__":            "http",
		"__metrics_path__":      env.HTTPPath + "metrics",
		"__meta_component_name": "prometheus.exporter." + name,
		"__meta_component_id":   env.ID,
		"job":                   "integrations/" + name,
		"instance":              hideCredentials(cmp.Or(alloyid.Translate(instance), getHostname())), // some use their ID
	}
}

// getHostname returns the name of this machine, which is the default instance label.
func getHostname() string {
	name, _ := os.Hostname()
	return cmp.Or(os.Getenv("HOSTNAME"), name, "unknown")
}

// parseTargets converts a targets argument. The address and the labels named in params become URL
// parameters; all other labels except name are kept.
func parseTargets(list []args.Target, params ...string) ([]target, error) {
	out := []target{}
	for i, labels := range list {
		rest := labels.Target.Map()
		popLabel := func(name string) string {
			value := rest[name]
			delete(rest, name)
			return value
		}

		t := target{name: popLabel("name"), labels: rest, params: map[string]string{}}
		t.params["target"] = cmp.Or(popLabel("address"), popLabel("__address__")) // removes both
		if t.name == "" || t.params["target"] == "" {
			return nil, fmt.Errorf("targets[%d] needs the labels name and address", i)
		}

		for _, name := range params {
			t.params[name] = popLabel(name)
		}
		out = append(out, t)
	}
	return out, nil
}
