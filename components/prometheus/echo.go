package prometheus

import (
	"context"
	"fmt"
	"os"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/echo"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// Echo returns the component type prometheus.echo.
func Echo() component.Kind {
	return component.Of[echoArguments, echoExport]("prometheus.echo", newPrometheusEcho).
		As(accounting.RoleWriter)
}

// echoArguments are the arguments of prometheus.echo.
type echoArguments struct {
	Format string `alloy:"format,attr,optional"` // text or openmetrics
}

// SetToDefault sets the documented defaults.
func (a *echoArguments) SetToDefault() { *a = echoArguments{Format: string(echo.Text)} }

// Validate reports an unknown format.
func (a *echoArguments) Validate() error {
	if f := echo.Format(a.Format); f != echo.Text && f != echo.OpenMetrics {
		return fmt.Errorf("unknown format %q: use text or openmetrics", a.Format)
	}
	return nil
}

// echoExport is the export of prometheus.echo.
type echoExport struct {
	Receiver args.Receiver `alloy:"receiver,attr"`
}

// A prometheusEcho prints to the standard output.
type prometheusEcho struct{ sink *echo.Sink }

// newPrometheusEcho exports a receiver that remains valid across updates.
func newPrometheusEcho(env component.Env, a echoArguments) (component.Instance[echoArguments], error) {
	sink := echo.New(os.Stdout, echo.Format(a.Format))
	env.Export(echoExport{Receiver: args.Receiver{Sink: countedEcho{sink, env.Flow.Ledger()}}})
	return &prometheusEcho{sink: sink}, nil
}

// Run blocks until ctx is done. The sink prints samples as they are appended.
func (e *prometheusEcho) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update changes the output format.
func (e *prometheusEcho) Update(a echoArguments) error {
	e.sink.SetFormat(echo.Format(a.Format))
	return nil
}

// A countedEcho counts the samples that it prints.
type countedEcho struct {
	*echo.Sink
	ledger *accounting.Ledger
}

func (e countedEcho) Append(b *telemetry.Batch) error {
	err := e.Sink.Append(b)
	e.ledger.AddForwarded(accounting.Samples, len(b.Samples)+len(b.Histograms), err)
	return err
}
