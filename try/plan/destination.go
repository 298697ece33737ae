package plan

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A DestinationChange is an external label or a tenant that gets another value.
type DestinationChange struct {
	Component string `json:"component"`
	Setting   string `json:"setting"`
	Before    string `json:"before"`
	After     string `json:"after"`
}

// addDestination adds the external labels and the tenants.
func (c *Component) addDestination(i Instance) {
	c.External = status.HideLabels(labels.FromMap(readField[map[string]string](i.Arguments, "external_labels"))).Map()

	if endpoints := findField(i.Arguments, "endpoint"); endpoints.Kind() == reflect.Slice {
		for _, e := range endpoints.Seq2() {
			c.Tenants = append(c.Tenants, readTenant(e.Interface()))
		}
	}
	if client := findField(i.Arguments, "client"); client.IsValid() && strings.HasPrefix(c.Kind, "otelcol.exporter.") {
		c.Tenants = []string{readTenant(client.Interface())}
	}
}

// readTenant returns the tenant of an endpoint, unless it is a secret.
func readTenant(endpoint any) string {
	tenant := readField[string](endpoint, "tenant_id")
	name := cmp.Or(readField[string](endpoint, "tenant_header"), "X-Scope-OrgID")
	headers := reflect.Indirect(findField(endpoint, "headers"))
	if tenant != "" || headers.Kind() != reflect.Map || redact.HasCredentials(map[string]string{name: ""}) {
		return tenant
	}

	for key, value := range headers.Seq2() {
		if !strings.EqualFold(key.String(), name) {
			continue
		}

		switch v := value.Interface().(type) {
		case string:
			return v
		case alloytypes.OptionalSecret:
			if !v.IsSecret {
				return v.Value
			}
		}
	}
	return ""
}

// findTenant returns the tenant at an endpoint of data that has none of its own.
func (c *Component) findTenant(endpoint int) string {
	tenant := c.External[telemetry.TenantLabel]
	if tenant == "" && endpoint < len(c.Tenants) {
		return c.Tenants[endpoint]
	}
	return tenant
}

// findFormerEndpoint returns the index of an endpoint of c in old, or -1 if it is new.
func findFormerEndpoint(old, c *Component, endpoint int) int {
	listEndpoints := func(c *Component) []configdiff.Block {
		return slices.DeleteFunc(slices.Clone(c.text.Blocks), func(b configdiff.Block) bool { return b.Name != "endpoint" })
	}

	former := endpoint // if the text is not known
	if before, after := listEndpoints(old), listEndpoints(c); len(before) > 0 && endpoint < len(after) {
		former = pairBlocks(before, after)[endpoint]
	}

	if former >= max(len(old.Rules), len(old.Tenants)) {
		return -1
	}
	return former
}

// compareDestinations sets p.Destinations.
func (p *Plan) compareDestinations(after graph) {
	for _, id := range slices.Sorted(maps.Keys(after)) {
		c := after[id]
		old := c.predecessor
		if old == nil {
			continue
		}

		compare := func(setting, a, b string) {
			if a != b {
				p.Destinations = append(p.Destinations, DestinationChange{id, setting, a, b})
			}
		}
		for _, name := range listKeys(old.External, c.External) {
			compare("external label "+name, old.External[name], c.External[name])
		}
		for i, tenant := range c.Tenants {
			if former := findFormerEndpoint(old, c, i); former >= 0 && former < len(old.Tenants) {
				compare(fmt.Sprintf("tenant of endpoint %d", i+1), old.Tenants[former], tenant)
			}
		}
	}
}

// alignDestinations makes the values of both configurations comparable. The baseline supplies those
// that the node does not report, and unchanged expressions get the node's values.
func (p *Plan) alignDestinations(next Model) {
	var baseline graph
	if next.Baseline != nil {
		baseline = next.Baseline.buildGraph()
	}

	for i := range next.Components {
		c := &next.Components[i]
		old := c.predecessor
		if old == nil {
			continue
		}

		local := baseline[old.ID]
		hasBaseline := local != nil && !local.isUnknown
		if hasBaseline {
			old.targetSettings = local.targetSettings
			old.scrapeInterval = local.scrapeInterval
		}
		if !hasBaseline || c.isUnknown {
			c.targetSettings = old.targetSettings
		}

		switch {
		case c.isUnknown:
			c.External = old.External
			c.Tenants = old.Tenants
			c.lacksLabels = true
		case hasBaseline && !hasChangedImport(old, local, c):
			p.keepDestination(old, local, c)
		}
	}
}

// keepDestination gives c the node's value of each external label and tenant that the change leaves alone.
func (p *Plan) keepDestination(old, local, c *Component) {
	keep := func(setting, there, here string) string {
		if here != "" && here != there && !maskedValue.MatchString(there) {
			p.addNote("The %s of %s is %q on the node and %q here; the plan assumes that the node's value stays.",
				setting, c.ID, there, here)
		}
		return there
	}

	for _, name := range listKeys(old.External, c.External) {
		was, wasSet := local.External[name]
		value, isSet := c.External[name]
		if was == value && wasSet == isSet {
			c.External[name] = keep("external label "+name, old.External[name], value)
		}
	}

	// An empty tenant may be a missing variable in one version, and no tenant in the other.
	isEdited := slices.ContainsFunc(c.edits, func(e edit) bool {
		return e.isIn("endpoint > tenant_id", "endpoint > headers", "client > headers")
	})
	for i, tenant := range c.Tenants {
		former := findFormerEndpoint(old, c, i)
		isKnown := former >= 0 && former < min(len(old.Tenants), len(local.Tenants))
		isSame := isKnown && local.Tenants[former] == tenant
		if isSame && (tenant != "" || !isEdited) {
			c.Tenants[i] = keep("tenant", old.Tenants[former], tenant)
		}
	}
}
