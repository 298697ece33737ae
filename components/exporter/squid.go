package exporter

import (
	"fmt"
	"net"
	"strconv"
	"sync"

	"github.com/boynux/squid-exporter/collector"
	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus/collectors/version"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Squid returns the component type prometheus.exporter.squid.
func Squid() component.Kind { return exportercore.NewKind("squid", openSquid) }

type squidArguments struct {
	Address  string            `alloy:"address,attr"`
	Username string            `alloy:"username,attr,optional"`
	Password alloytypes.Secret `alloy:"password,attr,optional"`
}

// Validate reports an invalid address.
func (a *squidArguments) Validate() error {
	_, _, err := a.parseAddress()
	return err
}

func (a *squidArguments) parseAddress() (string, int, error) {
	host, port, err := net.SplitHostPort(a.Address)
	n, portErr := strconv.ParseUint(port, 10, 16)
	if err != nil || portErr != nil || host == "" {
		return "", 0, fmt.Errorf("address must be HOST:PORT, not %q", a.Address)
	}
	return host, int(n), nil
}

// enableSquidServiceTimes sets a variable of the exporter that its own program sets by default.
var enableSquidServiceTimes = sync.OnceFunc(func() { collector.ExtractServiceTimes = true })

func openSquid(_ component.Env, a squidArguments) (*exportercore.Source, error) {
	host, port, err := a.parseAddress()
	if err != nil {
		return nil, err
	}
	enableSquidServiceTimes()
	e := collector.New(&collector.CollectorConfig{Hostname: host, Port: port, Login: a.Username, Password: string(a.Password)})
	return &exportercore.Source{Instance: a.Address, Metrics: exportercore.NewMetricsHandler("squid_exporter", e, version.NewCollector("squid"))}, nil
}
