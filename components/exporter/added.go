package exporter

import (
	"context"
	"io"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// FromCollector returns the component type prometheus.exporter.NAME, for divvy.Main. A is a struct
// with alloy tags: see component.Of.
//
// open is called for each set of arguments. It must not wait for the network, and nor must Describe.
// A collector that is an io.Closer is closed after its last scrape.
//
// The target has the labels job="integrations/NAME" and, as instance, the ID of the component. They are
// the same on every node, so a prometheus.scrape with clustering runs the collector on only one.
func FromCollector[A any](name string, open func(component.Env, A) (prometheus.Collector, error)) component.Kind {
	openSource := func(env component.Env, a A) (*exportercore.Source, error) {
		collector, err := open(env, a)
		if err != nil {
			return nil, err
		}

		source := &exportercore.Source{Instance: env.ID, Metrics: exportercore.NewMetricsHandler("", collector)}
		if closer, ok := collector.(io.Closer); ok {
			source.Run = func(ctx context.Context) {
				<-ctx.Done()
				if err := closer.Close(); err != nil {
					env.Log.Warn("cannot close the collector", "err", err)
				}
			}
		}
		return source, nil
	}

	k := exportercore.NewKind(name, openSource, component.NamesInstance)
	k.Traits &^= component.OnlyReads // its side effects are unknown, so a trial leaves it out
	return k
}
