package node

import (
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/web"
)

// newConfigBlocks returns the blocks that configure the collector itself. The apply functions
// receive the defaults if a configuration lacks their block, so a reload that removes a block also
// reverts its settings.
func newConfigBlocks(
	applyLogging func(LoggingArguments) error,
	applyHTTP func(web.Options) error,
	applyLive func(LiveDebuggingArguments) error,
	applyTracing func(TracingArguments) error,
	applyRemote func(RemoteConfigArguments) error,
) []pipeline.Block {
	return []pipeline.Block{
		pipeline.BlockOf("logging", applyLogging),
		pipeline.BlockOf("http", applyHTTP),
		pipeline.BlockOf("livedebugging", applyLive),
		pipeline.BlockOf("tracing", applyTracing),
		pipeline.BlockOf("remotecfg", applyRemote),
	}
}

// newNopBlocks returns the same blocks without any effect, for validation.
func newNopBlocks() []pipeline.Block {
	return newConfigBlocks(
		func(LoggingArguments) error { return nil },
		func(web.Options) error { return nil },
		func(LiveDebuggingArguments) error { return nil },
		func(TracingArguments) error { return nil },
		func(RemoteConfigArguments) error { return nil },
	)
}

// LiveDebuggingArguments control whether users may watch the data that passes through components.
// It is off by default, because telemetry can contain secrets.
type LiveDebuggingArguments struct {
	Enabled bool `alloy:"enabled,attr,optional"`
}
