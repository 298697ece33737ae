package exporter

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"

	"github.com/Lusitaniae/apache_exporter/collector"
	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus/collectors/version"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Apache returns the component type prometheus.exporter.apache.
func Apache() component.Kind { return exportercore.NewKind("apache", openApache) }

type apacheArguments struct {
	URL          string `alloy:"scrape_uri,attr,optional" check:"url"`
	HostOverride string `alloy:"host_override,attr,optional"` // the Host header
	Insecure     bool   `alloy:"insecure,attr,optional"`      // trust any certificate
}

// SetToDefault sets the documented default.
func (a *apacheArguments) SetToDefault() {
	*a = apacheArguments{URL: "http://localhost/server-status?auto"}
}

// parseURLHost returns the host and port of the URL in the named argument.
func parseURLHost(argument, address string) (string, error) {
	if err := component.CheckURL(address); err != nil {
		return "", fmt.Errorf("%s: %w", argument, err)
	}
	u, _ := url.Parse(address)
	return u.Host, nil
}

func openApache(env component.Env, a apacheArguments) (*exportercore.Source, error) {
	host, err := parseURLHost("scrape_uri", a.URL)
	if err != nil {
		return nil, err
	}
	e := collector.NewExporter(newKitLogger(env.Log), &collector.Config{ScrapeURI: a.URL, HostOverride: a.HostOverride, Insecure: a.Insecure})
	httpauth.GuardField(e, "client")
	return &exportercore.Source{Instance: host, Metrics: exportercore.NewMetricsHandler("apache_exporter", e, version.NewCollector("apache_http"))}, nil
}

// newKitLogger adapts logger to the go-kit interface that older exporters use.
func newKitLogger(logger *slog.Logger) log.Logger {
	return log.LoggerFunc(func(pairs ...any) error {
		level := slog.LevelError
		message := "exporter failed"
		var rest []any
		for i := 0; i+1 < len(pairs); i += 2 {
			switch name := fmt.Sprint(pairs[i]); name {
			case "msg":
				message = fmt.Sprint(pairs[i+1])
			case "level":
				_ = level.UnmarshalText([]byte(fmt.Sprint(pairs[i+1])))
			default:
				rest = append(rest, name, pairs[i+1])
			}
		}

		logger.Log(context.Background(), level, message, rest...)
		return nil
	})
}
