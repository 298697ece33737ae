package tenancy

import (
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// RenameLabel gives Label the prefix exported_, as often as a free name needs. The series then selects
// no tenant, and stays distinct from other series.
func RenameLabel(lset labels.Labels) labels.Labels {
	tenant := lset.Get(Label)
	if tenant == "" {
		return lset
	}

	name := model.ExportedLabelPrefix + Label
	for lset.Has(name) {
		name = model.ExportedLabelPrefix + name
	}
	return labels.NewBuilder(lset).Del(Label).Set(name, tenant).Labels()
}
