package components

import (
	"fmt"
	"os"
	"path/filepath"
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

func TestSettingsThatWouldNotWorkAsWrittenCauseAWarning(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\ufeffjam\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	f := func(config, want string) {
		t.Helper()
		warnings, err := checkConfig(t, config)
		if err != nil || warnings == nil || !strings.Contains(warnings.Error(), want) {
			t.Errorf("%s: got %v, and the warnings %v; want %s", config, err, warnings, want)
		}
	}
	f(`otelcol.auth.headers "a" { header { key = "host"; value = "shop" } }`, "Host has no effect")
	f(fmt.Sprintf(`otelcol.auth.headers "a" { header { key = "a"; value_file = %q } }`, file), "byte-order mark")
	f(`otelcol.receiver.otlp "a" { http { logs_url_path = "/v1/traces" }; output { } }`, "are both /v1/traces")
}

func TestMinimumBackoffRaisesTheMaximum(t *testing.T) {
	for kind, backoff := range map[string]string{
		"prometheus.remote_write": `queue_config { min_backoff = "30s" }`,
		"loki.write":              `min_backoff_period = "10m"`,
		"pyroscope.write":         `min_backoff_period = "10m"`,
	} {
		if _, err := checkConfig(t, kind+` "a" { endpoint { url = "http://a"; `+backoff+` } }`); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestRuleForTargetsWithAMetricNameCausesAWarning(t *testing.T) {
	warnings, err := checkConfig(t, `discovery.relabel "a" { targets = []; rule { source_labels = ["__name__"]; action = "drop" } }`)
	if err != nil || warnings == nil || !strings.Contains(warnings.Error(), "use prometheus.relabel") {
		t.Errorf("got %v, and the warnings %v", err, warnings)
	}
}
