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

	name := model.ExportedLabelPrefix + TenantLabel
	for lset.Has(name) {
		name = model.ExportedLabelPrefix + name
	}
	return labels.NewBuilder(lset).Del(TenantLabel).Set(name, tenant).Labels()
}
