package telemetry

import (
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// RenameTenantLabel gives TenantLabel the prefix exported_, as often as a free name needs. The series then selects
// no tenant, and stays distinct from other series.
func RenameTenantLabel(lset labels.Labels) labels.Labels {
	tenant := lset.Get(TenantLabel)
	if tenant == "" {
		return lset
	}

	return labels.NewBuilder(lset).Del(TenantLabel).Set(FindExportedName(TenantLabel, lset.Has), tenant).Labels()
}

// FindExportedName returns the name for a value whose own name is in use. It has the prefix exported_,
// as often as a free name needs.
func FindExportedName(name string, isTaken func(string) bool) string {
	name = model.ExportedLabelPrefix + name
	for isTaken(name) {
		name = model.ExportedLabelPrefix + name
	}
	return name
}

// AddLabel sets a label. If b has another value for it, the new one gets the prefix exported_.
func AddLabel(b *labels.Builder, name, value string) {
	isTaken := func(name string) bool { return b.Get(name) != "" && b.Get(name) != value }
	if isTaken(name) {
		name = FindExportedName(name, isTaken)
	}
	b.Set(name, value)
}
