package otelcol

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/open-telemetry/opentelemetry-collector-contrib/connector/countconnector"
)

// A namedCount is a block of otelcol.connector.count. The upstream configuration is a map keyed by
// name.
type namedCount struct {
	Name string                    `mapstructure:"name"`
	Info countconnector.MetricInfo `mapstructure:",squash"`
}

// describeCounts returns the exception for the blocks with the given name.
func describeCounts(block, defaultMetric string) exception {
	convert := func(list any) (any, error) {
		byName := values{}
		for _, item := range list.([]any) {
			name, _ := item.(values)["name"].(string)
			name = cmp.Or(name, defaultMetric)
			if byName[name] != nil {
				return nil, fmt.Errorf("two blocks %s have the name %q; give each its own", block, name)
			}

			delete(item.(values), "name")
			byName[name] = item
		}
		return byName, nil
	}

	return exception{name: block, derivedFrom: reflect.TypeFor[[]namedCount](), convert: convert}
}
