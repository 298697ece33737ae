package receivers

import (
	"context"
	"errors"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/adapter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	sysloginput "github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/input/syslog"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/parser/syslog"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/syslogreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/tcplogreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/otel/servers"
)

// TCPLog returns the factory of a receiver for lines over TCP.
func TCPLog() receiver.Factory {
	return newLineFactory(tcplogreceiver.NewFactory(), func(c component.Config) []linePipeline {
		cfg := c.(*tcplogreceiver.TCPLogConfig)
		in := inputConfig{InputConfig: cfg.InputConfig.InputConfig, tcp: &cfg.InputConfig.BaseConfig}
		return []linePipeline{{base: cfg.BaseConfig, input: in}}
	})
}

// Syslog returns the factory of a receiver for syslog over TCP, UDP or both.
func Syslog() receiver.Factory {
	return newLineFactory(syslogreceiver.NewFactory(), func(c component.Config) (list []linePipeline) {
		cfg := *c.(*syslogreceiver.SysLogConfig)
		if in := &cfg.InputConfig; in.TCP != nil {
			tcp := *in.TCP
			if in.EnableOctetCounting {
				tcp.SplitFuncBuilder = sysloginput.OctetSplitFuncBuilder
			}
			list = append(list, addSyslogParser(cfg, inputConfig{InputConfig: in.InputConfig, tcp: &tcp}))

			cfg.StorageID = nil // the first pipeline locks it
			in.EnableOctetCounting = false
			in.NonTransparentFramingTrailer = nil
		}

		if in := cfg.InputConfig; in.UDP != nil {
			list = append(list, addSyslogParser(cfg, inputConfig{InputConfig: in.InputConfig, udp: in.UDP}))
		}
		return list
	})
}

func addSyslogParser(cfg syslogreceiver.SysLogConfig, input inputConfig) linePipeline {
	parser := syslog.NewConfigWithID(input.ID() + "_internal_parser")
	parser.BaseConfig = cfg.InputConfig.BaseConfig
	if cfg.InputConfig.OnError != "" {
		parser.OnError = cfg.InputConfig.OnError
	}

	cfg.Operators = append([]operator.Config{operator.NewConfig(parser)}, cfg.Operators...)
	return linePipeline{base: cfg.BaseConfig, input: input}
}

// A linePipeline is an adapter.LogReceiverType with a fixed configuration.
type linePipeline struct {
	component.Factory
	base  adapter.BaseConfig
	input inputConfig
}

func (p linePipeline) BaseConfig(component.Config) adapter.BaseConfig { return addZoneOperator(p.base) }
func (p linePipeline) InputConfig(component.Config) operator.Config {
	return operator.NewConfig(&p.input)
}

// newLineFactory returns a factory with the configuration of library, whose receivers run the
// pipelines that describe returns.
func newLineFactory(library receiver.Factory, describe func(component.Config) []linePipeline) receiver.Factory {
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		r := &lineReceiver{}
		r.Telemetry = set.TelemetrySettings

		for _, p := range describe(cfg) {
			p.Factory = library
			p.input.servers = &r.Servers
			pipeline, err := adapter.NewFactory(p, library.LogsStability()).CreateLogs(ctx, set, cfg, next)
			if err != nil {
				return nil, err
			}
			r.pipelines = append(r.pipelines, pipeline)
		}

		if len(r.pipelines) == 0 {
			return nil, errors.New("need tcp config or udp config")
		}
		return r, nil
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithLogs(create, library.LogsStability()))
}

type lineReceiver struct {
	servers.Servers
	pipelines []receiver.Logs
}

func (r *lineReceiver) Start(ctx context.Context, host component.Host) (err error) {
	r.Servers.Start(ctx, host)
	for _, p := range r.pipelines {
		err = errors.Join(err, p.Start(ctx, host))
	}
	return err
}

func (r *lineReceiver) Shutdown(ctx context.Context) error {
	err := r.Servers.Shutdown(ctx)
	for _, p := range r.pipelines {
		err = errors.Join(err, p.Shutdown(ctx))
	}
	return err
}
