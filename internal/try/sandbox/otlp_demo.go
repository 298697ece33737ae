//go:build demo

package sandbox

import (
	"context"
	"errors"
	"reflect"
)

// The demo build has no otelcol components, so no export has this type.
var otlpInputType = reflect.TypeFor[noOTLPInput]()

type noOTLPInput struct{}

func (*recorder) newOTLPInput() any { return noOTLPInput{} }

func (*run) feedOTLP(context.Context, any, Input) error { return errors.ErrUnsupported }

func replayOTLP(context.Context, map[string][]any, string) error { return errors.ErrUnsupported }
