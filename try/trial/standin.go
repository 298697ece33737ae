package trial

import (
	"context"
	"reflect"
	"regexp"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/try/compare"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// placeholder replaces the values that a stand-in has not fetched. Readers that use it are left out
// too, since a wrong password could lock an account.
const placeholder = "divvy-compare-placeholder"

// A standIn replaces a component that must not run. It drops its input, and exports no targets.
type standIn struct {
	omission compare.Omission
	onRun    func()
}

func (t *trial) newStandIn(k component.Kind, env component.Env, reason string) *standIn {
	s := &standIn{omission: compare.Omission{Component: env.ID, Reason: reason, Data: describeData(k)}}
	export := func() { env.Export(makeExports(k.Exports, t.sources)) }

	switch {
	case k.IsRemote: // an expression that rejects the placeholder must not fail the whole load
		s.onRun = export
	case k.Exports != nil:
		export()
	}
	return s
}

// Run implements component.Instance.
func (s *standIn) Run(ctx context.Context) error {
	if s.onRun != nil {
		s.onRun()
	}

	<-ctx.Done()
	return nil
}

// Update implements component.Instance.
func (*standIn) Update(any) error { return nil }

// describeData names the data that is not compared without a component of type k.
func describeData(k component.Kind) string {
	switch {
	case k.IsRemote:
		return "the data of the sources that need its values"
	case k.Role == accounting.RoleAuxiliary:
		return ""
	case k.Role == accounting.RoleExporter:
		return "its metrics"
	case k.Role == accounting.RoleDiscovery:
		return "the data of its targets"
	case k.Role == accounting.RoleWriter:
		return "the data that it would send"
	}
	return "the data that it would forward"
}

// dataKey matches the uses of the export of remote.vault, in which a missing key would be an error.
var dataKey = regexp.MustCompile(`\.data(?:\.(\w+)|\["([^"]+)"\])`)

func makeExports(exportsType reflect.Type, sources map[string][]byte) any {
	exports := reflect.New(exportsType).Elem()
	for _, field := range exports.Fields() {
		if input := sandbox.NewDiscardingInput(field.Type()); input != nil {
			field.Set(reflect.ValueOf(input))
		}

		switch export := field.Addr().Interface().(type) {
		case *alloytypes.OptionalSecret:
			export.Value = placeholder
		case *map[string]alloytypes.Secret:
			*export = map[string]alloytypes.Secret{}
			for _, text := range sources {
				for _, m := range dataKey.FindAllStringSubmatch(string(text), -1) {
					(*export)[m[1]+m[2]] = placeholder
				}
			}
		}
	}
	return exports.Interface()
}
