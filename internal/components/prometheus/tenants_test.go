package prometheus

import (
	"strings"
	"testing"
)

func TestAggregationCannotRemoveTheTenant(t *testing.T) {
	rule := aggregateRule{Match: "requests_total", Without: []string{"pod", "__tenant_id__"}}
	if err := rule.Validate(); err == nil || !strings.Contains(err.Error(), "tenants are never combined") {
		t.Errorf("got %v", err)
	}
}
