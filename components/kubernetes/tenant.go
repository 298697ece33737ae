package kubernetes

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
)

// withoutTenant returns the metric rules of an object, followed by a rule that removes the tenant's
// label if they could set it. The authors of objects must not write to other tenants.
func withoutTenant(rules []*relabel.Config) []*relabel.Config {
	if !slices.ContainsFunc(rules, canSetTenant) {
		return rules
	}

	removal := relabel.DefaultRelabelConfig
	removal.TargetLabel = telemetry.TenantLabel
	removal.Replacement = ""
	removal.NameValidationScheme = model.UTF8Validation
	return append(slices.Clip(rules), &removal)
}

func canSetTenant(r *relabel.Config) bool {
	hasComputedName := r.Action == relabel.LabelMap || strings.Contains(r.TargetLabel, "$")
	return hasComputedName || r.TargetLabel == telemetry.TenantLabel
}
