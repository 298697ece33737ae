package pyroscope

import (
	"context"
	"os"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles"
)

// Echo returns the component type pyroscope.echo, a divvy extension. It prints a line for each
// profile, as prometheus.echo does for samples.
func Echo() component.Kind {
	return component.Of[echoArguments, echoExports]("pyroscope.echo", newEcho).
		As(accounting.RoleWriter)
}

// echoArguments are the arguments of pyroscope.echo: none.
type echoArguments struct{}

// echoExports are the exports of pyroscope.echo.
type echoExports struct {
	Receiver Receiver `alloy:"receiver,attr"`
}

// A pyroscopeEcho prints to the standard output.
type pyroscopeEcho struct{}

// newEcho exports a receiver that never changes.
func newEcho(env component.Env, _ echoArguments) (component.Instance[echoArguments], error) {
	sink := countedEcho{newEchoSink(os.Stdout), env.Flow.Ledger()}
	env.Export(echoExports{Receiver: Receiver{Sink: sink}})
	return pyroscopeEcho{}, nil
}

// Run only waits for ctx: the sink prints during Append.
func (pyroscopeEcho) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update is a no-op: there are no arguments.
func (pyroscopeEcho) Update(echoArguments) error { return nil }

// A countedEcho counts the profiles that it prints.
type countedEcho struct {
	*echoSink
	ledger *accounting.Ledger
}

func (e countedEcho) Append(ctx context.Context, list []profiles.Profile) error {
	err := e.echoSink.Append(ctx, list)
	e.ledger.AddForwarded(accounting.Profiles, len(list), err)
	return err
}
