// Package statements keeps the meaning of users' statements and conditions in OTTL, where the library
// has changed it:
//
//	set            does nothing if its value is nil; the library would overwrite the target
//	Int            returns nil for a string that is no integer; the library would fail
//	Base64Decode   exists
//	Time           applies the offset of a zone such as GMT+3; the library would read it as UTC
//
// The processors transform and filter accept other functions for most contexts. For the rest, and
// for Base64Decode and Time, the text is rewritten.
//
// Limitation: Int is the library's in the context scope, in the context resource of the processor
// transform, and in other components.
package statements

import (
	"context"
	"errors"
	"strconv"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/ottl"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/filterprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/transformprocessor"
	"go.opentelemetry.io/collector/component"
)

// NewTransformFactory returns the factory of the processor transform.
func NewTransformFactory() component.Factory {
	return transformprocessor.NewFactoryWithOptions(
		transformprocessor.WithDataPointFunctions(replaceFunctions(transformprocessor.DefaultDataPointFunctions())),
		transformprocessor.WithExemplarFunctions(replaceFunctions(transformprocessor.DefaultExemplarFunctions())),
		transformprocessor.WithLogFunctions(replaceFunctions(transformprocessor.DefaultLogFunctions())),
		transformprocessor.WithMetricFunctions(replaceFunctions(transformprocessor.DefaultMetricFunctions())),
		transformprocessor.WithSpanEventFunctions(replaceFunctions(transformprocessor.DefaultSpanEventFunctions())),
		transformprocessor.WithSpanFunctions(replaceFunctions(transformprocessor.DefaultSpanFunctions())),
	)
}

// NewFilterFactory returns the factory of the processor filter.
func NewFilterFactory() component.Factory {
	return filterprocessor.NewFactoryWithOptions(
		filterprocessor.WithDataPointFunctions(replaceFunctions(filterprocessor.DefaultDataPointFunctions())),
		filterprocessor.WithLogFunctions(replaceFunctions(filterprocessor.DefaultLogFunctions())),
		filterprocessor.WithMetricFunctions(replaceFunctions(filterprocessor.DefaultMetricFunctions())),
		filterprocessor.WithResourceFunctions(replaceFunctions(filterprocessor.DefaultResourceFunctions())),
		filterprocessor.WithSpanEventFunctions(replaceFunctions(filterprocessor.DefaultSpanEventFunctions())),
		filterprocessor.WithSpanFunctions(replaceFunctions(filterprocessor.DefaultSpanFunctions())),
	)
}

// replaceFunctions replaces set and Int in list, and returns it.
func replaceFunctions[K any](list []ottl.Factory[K]) []ottl.Factory[K] {
	for i, f := range list {
		switch f.Name() {
		case "set":
			list[i] = ottl.NewFactory("set", &setArguments[K]{}, newSet[K])
		case "Int":
			list[i] = ottl.NewFactory("Int", &intArguments[K]{}, newInt[K])
		}
	}
	return list
}

type setArguments[K any] struct {
	Target ottl.Setter[K]
	Value  ottl.Getter[K]
}

func newSet[K any](_ ottl.FunctionContext, arguments ottl.Arguments) (ottl.ExprFunc[K], error) {
	a := arguments.(*setArguments[K])
	return func(ctx context.Context, item K) (any, error) {
		value, err := a.Value.Get(ctx, item)
		if err != nil || value == nil {
			return nil, err
		}
		return nil, a.Target.Set(ctx, item, value)
	}, nil
}

type intArguments[K any] struct{ Target ottl.IntLikeGetter[K] }

func newInt[K any](_ ottl.FunctionContext, arguments ottl.Arguments) (ottl.ExprFunc[K], error) {
	a := arguments.(*intArguments[K])
	return func(ctx context.Context, item K) (any, error) {
		n, ok, err := a.Target.Get(ctx, item)
		if ok {
			return n, nil
		}

		// A wrapped error comes from the argument, such as a call of Double.
		if invalid, isInvalid := errors.AsType[*strconv.NumError](err); isInvalid && error(invalid) == err {
			return nil, nil
		}
		return nil, err
	}, nil
}
