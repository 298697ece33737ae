package exporters

import (
	"regexp"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/prometheusexporter"
	"github.com/prometheus/otlptranslator"
	"go.uber.org/zap/zapcore"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/metrics/otlp"
)

// describePage returns the labels that the upstream exporter derives from cfg.
func describePage(cfg *prometheusexporter.Config) otlp.Page {
	promoted := cfg.ResourceConstantLabels
	if len(promoted.Included) == 0 && len(promoted.Excluded) > 0 {
		promoted.Included = []string{"*"}
	}
	included, excluded := compileWildcards(promoted.Included), compileWildcards(promoted.Excluded)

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

// An errorCounter counts the series that the upstream exporter cannot serve, which it only logs.
// They count as errors and not as failed, because they were delivered, and fail at each scrape.
type errorCounter struct{ ledger *accounting.Ledger }

// newCore returns a log core that passes errors to c.
func (c *errorCounter) newCore() zapcore.Core {
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "message", SkipLineEnding: true})
	return zapcore.NewCore(encoder, zapcore.AddSync(c), zapcore.ErrorLevel)
}

// Write counts one message.
func (c *errorCounter) Write(message []byte) (int, error) {
	c.ledger.Add(accounting.Entry{
		Step:    "serve",
		Unit:    accounting.Items,
		Errors:  1,
		Failure: accounting.Failure{Error: "cannot serve a series", Content: string(message)}, // it may quote labels
	})
	return len(message), nil
}
