package instrument

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/confmap"
)

func TestArgumentsForKeepAlivesCauseNoWarning(t *testing.T) {
	var log strings.Builder
	settings := component.TelemetrySettings{Logger: NewZapLogger(slog.New(slog.NewTextHandler(&log, nil)))}

	cfg := confighttp.NewDefaultServerConfig()
	decodeErr := confmap.NewFromStringMap(map[string]any{"idle_timeout": "1m", "keep_alives_enabled": false}).Unmarshal(&cfg)
	_, err := cfg.ToServer(t.Context(), nil, settings, http.NotFoundHandler())
	if err := errors.Join(decodeErr, err); err != nil {
		t.Fatal(err)
	}

	settings.Logger.Warn("other")
	if strings.Count(log.String(), "WARN") != 1 {
		t.Errorf("want one warning:\n%s", &log)
	}
}
