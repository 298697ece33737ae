package loki

import (
	"context"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// Echo returns the component type loki.echo.
func Echo() component.Kind {
	return component.Of[echoArguments, echoExports]("loki.echo", newEcho).
		As(accounting.RoleWriter)
}

// echoArguments are the arguments of loki.echo: none.
type echoArguments struct{}

// echoExports are the exports of loki.echo.
type echoExports struct {
	Receiver Receiver `alloy:"receiver,attr"`
}

// A lokiEcho writes lines to the component's own log.
type lokiEcho struct{}

// newEcho exports a receiver that never changes.
func newEcho(env component.Env, _ echoArguments) (component.Instance[echoArguments], error) {
	sink := countedEcho{newEchoSink(env.Log, env.ID), env.Flow.Ledger()}
	env.Export(echoExports{Receiver: Receiver{ID: env.ID, Sink: sink}})
	return lokiEcho{}, nil
}

// Run only waits for ctx: the sink writes lines during Append.
func (lokiEcho) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update is a no-op: there are no arguments.
func (lokiEcho) Update(echoArguments) error { return nil }

// A countedEcho counts the lines that it prints.
type countedEcho struct {
	*echoSink
	ledger *accounting.Ledger
}

func (e countedEcho) Append(ctx context.Context, list []logs.Entry) error {
	err := e.echoSink.Append(ctx, list)
	e.ledger.AddForwarded(accounting.Lines, len(list), err)
	return err
}

// FindDemand implements logs.Demander. Printing lines is not worth their loss in a full queue.
func (countedEcho) FindDemand() telemetry.Demand { return telemetry.NoDemand }
