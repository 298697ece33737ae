package pipeline

import (
	"fmt"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// maxConditionText bounds the texts of a condition, which may quote the input.
const maxConditionText = 2000

// ListConditions returns the faults that the components report in their ledgers.
func (p *Pipeline) ListConditions() []condition.Condition { return p.store.listConditions() }

// listConditions implements Pipeline.ListConditions.
func (st *store) listConditions() (list []condition.Condition) {
	for id, ledger := range st.listLedgers("") {
		for _, c := range ledger.Conditions().List() {
			c.Component = id
			c.Endpoint = fmt.Sprintf("%.*s", maxConditionText, status.HidePasswords(c.Endpoint))
			c.Detail = fmt.Sprintf("%.*s", maxConditionText, status.HidePasswords(c.Detail))
			list = append(list, c)
		}
	}
	return list
}
