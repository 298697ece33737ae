package snmp

import (
	"slices"
	"testing"

	"github.com/prometheus/snmp_exporter/config"
)

// The snmp.yml of snmp_exporter 0.31 divides this value by ten.
func TestBuiltInModulesKeepTheirUnits(t *testing.T) {
	metrics := Known().Modules["apcups"].Metrics
	i := slices.IndexFunc(metrics, func(m *config.Metric) bool { return m.Name == "upsHighPrecBatteryCapacity" })
	if i < 0 || metrics[i].Scale != 0 {
		t.Error("upsHighPrecBatteryCapacity is missing or scaled")
	}
}
