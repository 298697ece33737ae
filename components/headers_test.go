package components

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func checkConfig(t *testing.T, text string) (warnings *pipeline.Problems, err error) {
	t.Helper()
	return pipeline.Check(pipeline.Config{Kinds: All(), Env: component.Env{Dir: t.TempDir()}}, toSources(text))
}

func TestHeadersOfWritersMayEndInALineBreak(t *testing.T) {
	for _, kind := range []string{"prometheus.remote_write", "loki.write", "pyroscope.write"} {
		warnings, err := checkConfig(t, kind+` "a" { endpoint { url = "http://a"; headers = {"X-Key" = "jam\r\n"} } }`)
		if warnings != nil || err != nil {
			t.Errorf("%s: %v, and the warnings %v", kind, err, warnings)
		}
	}
}

func TestAnIgnoredHostHeaderCausesAWarning(t *testing.T) {
	warnings, err := checkConfig(t, `otelcol.auth.headers "a" { header { key = "host"; value = "shop" } }`)
	if err != nil || warnings == nil || !strings.Contains(warnings.Error(), "Host has no effect") {
		t.Errorf("got %v, and the warnings %v", err, warnings)
	}
}
