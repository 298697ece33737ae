package components

import (
	"reflect"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// hasAnyField reports whether a struct of arguments or exports has a field with one of the names.
func hasAnyField(s reflect.Type, names ...string) bool {
	return slices.ContainsFunc(graph.ListFields(s), func(f graph.Field) bool { return slices.Contains(names, f.Name) })
}

// listFittingRoles returns the roles that agree with the arguments and exports of k.
func listFittingRoles(k component.Kind) []accounting.Role {
	accepts := hasAnyField(k.Exports, "receiver", "input")
	forwards := hasAnyField(k.Arguments(), "forward_to", "output")
	changesFormat := hasAnyField(k.Exports, "input") != hasAnyField(k.Arguments(), "output")
	exportsTargets := hasAnyField(k.Exports, "targets")

	switch {
	case accepts && forwards && changesFormat:
		return []accounting.Role{accounting.RoleConverter}
	case accepts && forwards && k.Data == live.OpenTelemetry: // a connector has the wiring of a processor
		return []accounting.Role{accounting.RoleProcessor, accounting.RoleConverter}
	case accepts && forwards, hasAnyField(k.Exports, "output"):
		return []accounting.Role{accounting.RoleProcessor}
	case accepts:
		return []accounting.Role{accounting.RoleWriter}
	case forwards:
		return []accounting.Role{accounting.RoleSource, accounting.RoleSampler}
	case exportsTargets && k.Data == live.Targets:
		return []accounting.Role{accounting.RoleDiscovery}
	case exportsTargets:
		return []accounting.Role{accounting.RoleExporter}
	}
	return []accounting.Role{accounting.RoleAuxiliary}
}

func TestEachTypeDeclaresTheRoleOfItsWiring(t *testing.T) {
	for _, k := range All() {
		if want := listFittingRoles(k); !slices.Contains(want, k.Role) {
			t.Errorf("%s has the role %q; declare one of %q with Kind.As", k.Name, k.Role, want)
		}
	}
}

func TestTraitsAgreeWithArguments(t *testing.T) {
	for _, k := range All() {
		f := func(name string, declared component.Traits, want bool) {
			t.Helper()
			if k.Traits.Has(declared) != want {
				t.Errorf("%s: trait.%s is %t; want %t", k.Name, name, !want, want)
			}
		}
		has := func(names ...string) bool { return hasAnyField(k.Arguments(), names...) }

		f("Scrapes", component.Scrapes, k.Role.IsSource() && has("scrape_interval", "scrape"))
		f("NamesScrapeJob", component.NamesScrapeJob, has("scrape_interval") && has("job_name"))
		f("HasRules", component.HasRules, hasAnyField(k.Exports, "rules"))
		f("HasStages", component.HasStages, has("stage.json"))
		f("ConvertsSamples or ConvertsLines", component.ConvertsSamples|component.ConvertsLines,
			hasAnyField(k.Exports, "receiver") && has("output"))

		if k.Role != accounting.RoleProcessor && k.Role != accounting.RoleConverter {
			f("RunsOffline", component.RunsOffline, false)
		}
	}
}
