package otelcol

import (
	"regexp"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/prometheusexporter"
	"github.com/prometheus/otlptranslator"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/otlp"
	"github.com/divvy-collector/divvy/otel/exporters"
)

func newPrometheusServerFactory() exporter.Factory {
	return exporters.PrometheusServer(func(cfg *prometheusexporter.Config) func(pmetric.ResourceMetrics) {
		return describePage(cfg).AdaptAttributes
	})
}

// describePage returns the labels that the upstream exporter derives from cfg.
func describePage(cfg *prometheusexporter.Config) otlp.Page {
	promoted := cfg.ResourceConstantLabels
	if len(promoted.Included) == 0 && len(promoted.Excluded) > 0 {
		promoted.Included = []string{"*"}
	}
	included := compileWildcards(promoted.Included)
	excluded := compileWildcards(promoted.Excluded)

	strategy := otlptranslator.TranslationStrategyOption(cfg.TranslationStrategy)
	allowsUTF8 := strategy == otlptranslator.NoUTF8EscapingWithSuffixes || strategy == otlptranslator.NoTranslation

	return otlp.Page{
		Namer:       otlptranslator.LabelNamer{UTF8Allowed: allowsUTF8, PreserveMultipleUnderscores: true},
		ConstLabels: cfg.ConstLabels,
		ScopeLabels: !cfg.WithoutScopeInfo,
		IsPromoted:  func(name string) bool { return included.MatchString(name) && !excluded.MatchString(name) },
	}
}

// compileWildcards returns an expression that matches any of the patterns, which may have * and ?.
func compileWildcards(patterns []string) *regexp.Regexp {
	quoted := regexp.QuoteMeta(strings.Join(patterns, "\n"))
	alternatives := strings.NewReplacer(`\*`, ".*", `\?`, ".", "\n", "|").Replace(quoted)
	return regexp.MustCompile("(?s)^(?:" + strings.ToValidUTF8(alternatives, ".") + ")$")
}
