package convert

import (
	"reflect"
	"strings"

	"github.com/prometheus/prometheus/config"
)

// ListDiscoveryTypes returns the types of discovery that the linked Prometheus library can load.
func ListDiscoveryTypes() (names []string) {
	for setting := range settingsOf(reflect.TypeFor[config.ScrapeConfig]()) {
		if name, ok := strings.CutSuffix(setting, "_sd_configs"); ok {
			names = append(names, name)
		}
	}
	return names
}
