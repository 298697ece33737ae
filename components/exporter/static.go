package exporter

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Static returns the component type prometheus.exporter.static, which serves metrics written in the
// configuration.
func Static() component.Kind {
	return exportercore.NewKind("static", openStatic, component.NamesInstance).At(component.Experimental)
}

type staticArguments struct {
	Text string `alloy:"text,attr"` // in Prometheus' text format
}

// Validate reports text that is not in the Prometheus text format.
func (a *staticArguments) Validate() error {
	p := expfmt.NewTextParser(model.UTF8Validation)
	if _, err := p.TextToMetricFamilies(strings.NewReader(a.responseBody())); err != nil {
		return fmt.Errorf("text: %w", err)
	}
	return nil
}

// responseBody returns the text with the final newline that the format requires.
func (a *staticArguments) responseBody() string { return strings.TrimSuffix(a.Text, "\n") + "\n" }

func openStatic(env component.Env, a staticArguments) (*exportercore.Source, error) {
	return &exportercore.Source{Instance: env.ID, Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
		_, _ = w.Write([]byte(a.responseBody()))
	})}, nil
}
