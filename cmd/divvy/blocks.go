package main

import (
	"reflect"
	"slices"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/web"
)

// newConfigBlocks returns the blocks that set up the collector itself. applyLogging,
// applyHTTP, applyLive, applyTracing and applyRemote put them into force: with the defaults where a
// configuration does not have the block, so that a reload which removes it also
// undoes it.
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

// newNopBlocks returns the same blocks without an effect.
func newNopBlocks() []pipeline.Block {
	return newConfigBlocks(
		func(LoggingArguments) error { return nil },
		func(web.Options) error { return nil },
		func(LiveDebuggingArguments) error { return nil },
		func(TracingArguments) error { return nil },
		func(RemoteConfigArguments) error { return nil },
	)
}

// LiveDebuggingArguments say whether what passes through components may be
// watched. It may hold what is secret in the telemetry, so it may not unless
// somebody says so.
type LiveDebuggingArguments struct {
	Enabled bool `alloy:"enabled,attr,optional"`
}

// secretTypes returns the argument types of all components, import blocks and blocks, by
// name. They tell which text of a configuration is secret: an argument of a secret type is,
// and so is everything in a block that is not in the map.
func secretTypes() map[string]reflect.Type {
	kinds, blocks := components.All(), newNopBlocks()
	types := make(map[string]reflect.Type, len(kinds)+len(blocks))
	for _, k := range slices.Concat(kinds, pipeline.Imports(kinds)) {
		types[k.Name] = k.Arguments()
	}
	for _, b := range blocks {
		types[b.Name] = b.Arguments
	}
	return types
}
