package receivers

import (
	"context"
	"reflect"
	"slices"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/adapter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/entry"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/helper"
	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/logs/timestamps"
)

// addZoneOperator appends a zoneOperator if an operator parses times that give their zone only by name.
func addZoneOperator(base adapter.BaseConfig) adapter.BaseConfig {
	if slices.ContainsFunc(base.Operators, parsesZoneNames) {
		last := operator.NewConfig(&zoneConfig{helper.NewTransformerConfig("divvy_zone", "divvy_zone")})
		base.Operators = append(slices.Clone(base.Operators), last)
	}
	return base
}

// parsesZoneNames examines the field that time_parser and all other parsers have. They share no interface.
func parsesZoneNames(c operator.Config) bool {
	field := reflect.Indirect(reflect.ValueOf(c.Builder)).FieldByName("TimeParser")
	if !field.IsValid() || field.IsZero() {
		return false
	}

	parser, _ := reflect.TypeAssert[helper.TimeParser](reflect.Indirect(field))
	return timestamps.HasOnlyZoneName(parser.Layout)
}

type zoneConfig struct{ helper.TransformerConfig }

// Build implements operator.Builder.
func (c *zoneConfig) Build(set component.TelemetrySettings) (operator.Operator, error) {
	transformer, err := c.TransformerConfig.Build(set)
	return &zoneOperator{transformer}, err
}

// A zoneOperator corrects the times in zones such as GMT+3, which the library reads as UTC.
type zoneOperator struct{ helper.TransformerOperator }

// Process implements operator.Operator.
func (o *zoneOperator) Process(ctx context.Context, e *entry.Entry) error {
	return o.ProcessBatch(ctx, []*entry.Entry{e})
}

// ProcessBatch implements operator.Operator.
func (o *zoneOperator) ProcessBatch(ctx context.Context, entries []*entry.Entry) error {
	for _, e := range entries {
		e.Timestamp = timestamps.ApplyGMTOffset(e.Timestamp)
	}
	return o.WriteBatch(ctx, entries)
}
