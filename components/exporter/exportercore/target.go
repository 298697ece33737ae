package exportercore

import (
	"cmp"
	"fmt"
	"maps"
	"os"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Exports are the scrape targets of an exporter.
type Exports struct {
	Targets []args.Target `alloy:"targets,attr"`
}

// A Target is one target of a multi-target exporter.
type Target struct {
	Name   string            // the suffix of the job label
	Labels map[string]string // set by the user; the exporter's labels override them
	Params map[string]string // URL parameters of the scrape; empty ones are omitted
}

// ExportTargets exports the targets in list, or a single target if list is nil. All have the
// in-memory address that only the components of this process can dial.
func ExportTargets(env component.Env, name, instance string, list []Target) {
	common := BuildCommonLabels(env, name, instance)
	if list == nil {
		env.Export(Exports{Targets: []args.Target{args.FromMap(common)}})
		return
	}

	out := make([]args.Target, 0, len(list))
	for _, t := range list {
		labels := map[string]string{}
		maps.Copy(labels, t.Labels)
		maps.Copy(labels, common)
		labels["job"] += "/" + t.Name
		for param, value := range t.Params {
			if value != "" {
				labels["__param_"+param] = value
			}
		}
		out = append(out, args.FromMap(labels))
	}
	env.Export(Exports{Targets: out})
}

// BuildCommonLabels returns the labels that all targets of an exporter have.
func BuildCommonLabels(env component.Env, name, instance string) map[string]string {
	return map[string]string{
		"__address__":           env.MemoryAddr,
		"__scheme__":            "http",
		"__metrics_path__":      env.HTTPPath + "metrics",
		"__meta_component_name": "prometheus.exporter." + name,
		"__meta_component_id":   env.ID,
		"job":                   "integrations/" + name,
		"instance":              HideCredentials(cmp.Or(telemetry.ToAlloyID(instance), getHostname())), // some use their ID
	}
}

// getHostname returns the name of this machine, which is the default instance label.
func getHostname() string {
	name, _ := os.Hostname()
	return cmp.Or(os.Getenv("HOSTNAME"), name, "unknown")
}

// ParseTargets converts a targets argument. The address and the labels named in params become URL
// parameters; all other labels except name are kept.
func ParseTargets(list []args.Target, params ...string) ([]Target, error) {
	out := []Target{}
	for i, labels := range list {
		rest := labels.Target.Map()
		popLabel := func(name string) string {
			value := rest[name]
			delete(rest, name)
			return value
		}

		t := Target{Name: popLabel("name"), Labels: rest, Params: map[string]string{}}
		t.Params["target"] = cmp.Or(popLabel("address"), popLabel("__address__")) // removes both
		if t.Name == "" || t.Params["target"] == "" {
			return nil, fmt.Errorf("targets[%d] needs the labels name and address", i)
		}

		for _, name := range params {
			t.Params[name] = popLabel(name)
		}
		out = append(out, t)
	}
	return out, nil
}

// HideCredentials masks the credentials in an address, for use as the instance label.
func HideCredentials(address string) string {
	return status.HideLabels(labels.FromStrings("instance", address)).Get("instance")
}
