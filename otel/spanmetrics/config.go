// Package spanmetrics counts spans and measures how long they take. It is a connector for
// the OpenTelemetry Collector, with the arguments, names and attributes of the one that the
// Collector has.
//
//	span ─► attributes: service, name, kind, status and more ─► series ─► metrics, each minute
//
// The module of the Collector's connector does not build with divvy's other dependencies.
package spanmetrics

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configoptional"
)

// Config configures the connector.
type Config struct {
	Dimensions      []Dimension `mapstructure:"dimensions"`       // attributes of all metrics
	CallsDimensions []Dimension `mapstructure:"calls_dimensions"` // of the count of spans alone
	Exclude         []string    `mapstructure:"exclude_dimensions"`
	Scopes          []string    `mapstructure:"include_instrumentation_scope"`

	Histogram   Histogram `mapstructure:"histogram"`
	Events      Events    `mapstructure:"events"`
	Exemplars   Exemplars `mapstructure:"exemplars"`
	Namespace   string    `mapstructure:"namespace"`
	Temporality string    `mapstructure:"aggregation_temporality"`

	Every            time.Duration `mapstructure:"metrics_flush_interval"`
	Expiration       time.Duration `mapstructure:"metrics_expiration"` // of a resource; 0: never
	SeriesExpiration time.Duration `mapstructure:"series_expiration"`  // 0: never
	MaxSeries        int           `mapstructure:"aggregation_cardinality_limit"`
	MaxResources     int           `mapstructure:"resource_metrics_cache_size"`
	ResourceKey      []string      `mapstructure:"resource_metrics_key_attributes"` // none: see isKeyAttribute

	// InstanceID adds the attribute collector.instance.id, which is random for each connector.
	InstanceID bool `mapstructure:"include_collector_instance_id"`

	// These sizes have no effect, because the connector has no such caches.
	DimensionsCache int `mapstructure:"dimensions_cache_size"`
	TimestampCache  int `mapstructure:"metric_timestamp_cache_size"`
}

// A Dimension is an attribute of spans or their resources that metrics get.
type Dimension struct {
	Name    string  `mapstructure:"name"`
	Default *string `mapstructure:"default"`
	Glob    string  `mapstructure:"glob"` // pattern for several names, instead of Name
}

// Histogram configures the histogram of durations.
type Histogram struct {
	Disable     bool                                 `mapstructure:"disable"`
	Unit        string                               `mapstructure:"unit"` // ms or s
	Explicit    configoptional.Optional[Explicit]    `mapstructure:"explicit"`
	Exponential configoptional.Optional[Exponential] `mapstructure:"exponential"`
	Dimensions  []Dimension                          `mapstructure:"dimensions"`
}

// Explicit has the bounds of buckets.
type Explicit struct {
	Buckets []time.Duration `mapstructure:"buckets"`
}

// Exponential has buckets that adapt to the values.
type Exponential struct {
	MaxSize int32 `mapstructure:"max_size"`
}

// Events configures the counter of span events.
type Events struct {
	Enabled    bool        `mapstructure:"enabled"`
	Dimensions []Dimension `mapstructure:"dimensions"`
}

// Exemplars configures the exemplars of data points.
type Exemplars struct {
	Enabled bool `mapstructure:"enabled"`
	Max     int  `mapstructure:"max_per_data_point"`
}

const ms = time.Millisecond

// newDefaultConfig returns the documented defaults.
func newDefaultConfig() component.Config {
	return &Config{
		Namespace:      "traces.span.metrics",
		Temporality:    "CUMULATIVE",
		Every:          time.Minute,
		MaxResources:   1000,
		TimestampCache: 1000,
		Exemplars:      Exemplars{Max: 5},
		Histogram: Histogram{
			Unit: "ms",
			Explicit: configoptional.Default(Explicit{Buckets: []time.Duration{
				2 * ms, 4 * ms, 6 * ms, 8 * ms, 10 * ms, 50 * ms, 100 * ms, 200 * ms, 400 * ms, 800 * ms,
				1000 * ms, 1400 * ms, 2000 * ms, 5000 * ms, 10_000 * ms, 15_000 * ms,
			}}),
			Exponential: configoptional.Default(Exponential{MaxSize: 160}),
		},
	}
}

// isDelta reports whether the temporality is delta. It also accepts the Collector's long name.
func (c *Config) isDelta() bool { return strings.HasSuffix(c.Temporality, "DELTA") }

// Validate reports all errors.
func (c *Config) Validate() error {
	var errs []error
	for _, list := range [][]Dimension{c.Dimensions, c.CallsDimensions, c.Histogram.Dimensions, c.Events.Dimensions} {
		for _, d := range list {
			if (d.Name == "") == (d.Glob == "") {
				errs = append(errs, errors.New("a dimension needs either name or glob"))
			}
		}
	}

	switch strings.TrimPrefix(c.Temporality, "AGGREGATION_TEMPORALITY_") {
	case "CUMULATIVE", "DELTA":
	default:
		errs = append(errs, fmt.Errorf("'aggregation_temporality' %q is not known; use CUMULATIVE or DELTA", c.Temporality))
	}

	if c.Histogram.Unit != "ms" && c.Histogram.Unit != "s" {
		errs = append(errs, fmt.Errorf("'histogram.unit' %q is not known; use ms or s", c.Histogram.Unit))
	}
	if c.Histogram.Explicit.HasValue() && c.Histogram.Exponential.HasValue() {
		errs = append(errs, errors.New("'histogram' has both explicit and exponential; use one of them"))
	}

	if c.Every <= 0 {
		errs = append(errs, errors.New("'metrics_flush_interval' must be greater than 0"))
	}
	return errors.Join(errs...)
}

// compileGlob converts a glob to a regular expression. * and ? do not match dots; ** does.
func compileGlob(glob string) *regexp.Regexp {
	text := regexp.QuoteMeta(glob)
	text = strings.NewReplacer(`\*\*`, `.*`, `\*`, `[^.]*`, `\?`, `[^.]`).Replace(text)
	return regexp.MustCompile("^" + text + "$")
}
