package otelcol

import (
	"fmt"
	"reflect"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/hostmetricsreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
)

// scraperNames are the scrapers of otelcol.receiver.hostmetrics. Upstream does not export its list.
var scraperNames = []string{
	"cpu", "disk", "filesystem", "load", "memory", "network", "nfs", "paging", "process", "processes", "system",
}

// describeHostMetrics returns the upstream configuration with a field for the scrapers. Upstream
// decodes scrapers by hand into internal types, which only a decoded configuration reveals.
func describeHostMetrics() reflect.Type {
	enabled := values{}
	for _, name := range scraperNames {
		enabled[name] = values{}
	}

	var cfg hostmetricsreceiver.Config
	if err := cfg.Unmarshal(confmap.NewFromStringMap(values{"scrapers": enabled})); err != nil {
		panic("BUG: " + err.Error())
	}

	var scrapers []reflect.StructField
	for i, name := range scraperNames {
		scrapers = append(scrapers, reflect.StructField{
			Name: fmt.Sprint("F", i),
			Type: reflect.TypeOf(cfg.Scrapers[component.MustNewType(name)]),
			Tag:  reflect.StructTag(fmt.Sprintf("mapstructure:%q", name)),
		})
	}

	return reflect.StructOf([]reflect.StructField{
		{Name: "Config", Type: reflect.TypeOf(cfg), Tag: `mapstructure:",squash"`},
		{Name: "Scrapers", Type: reflect.StructOf(scrapers), Tag: `mapstructure:"scrapers"`},
	})
}

// keepCPUDefaults gives the scraper cpu the defaults of divvy's released builds. Since v0.157.0, the
// Collector sums the series of all CPUs, and adds their count.
func keepCPUDefaults(m values) {
	scrapers, _ := m["scrapers"].(values)
	if scrapers["cpu"] == nil {
		return
	}

	setDefault := func(metric, key string, value any) {
		settings := ensureSection(scrapers, []string{"cpu", "metrics", metric})
		if settings[key] == nil {
			settings[key] = value
		}
	}
	setDefault("system.cpu.time", "attributes", []any{"cpu", "state"})
	setDefault("system.cpu.utilization", "attributes", []any{"cpu", "state"})
	setDefault("system.cpu.logical.count", "enabled", false)
}
