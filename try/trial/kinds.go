package trial

import (
	"fmt"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// isRecorded reports whether k is prometheus.remote_write or loki.write.
func isRecorded(k component.Kind) bool {
	isCompared := k.Data == live.Metrics || k.Data == live.Logs
	return isCompared && k.Role == accounting.RoleWriter && k.Traits.Has(component.StoresQueue)
}

// findObstacle returns the reason why a component must not run in a trial, or "".
func findObstacle(k component.Kind, arguments any) string {
	switch {
	case isRecorded(k):
		return ""
	case k.OpensPorts:
		return "it would open a port"
	case k.Traits.Has(component.OnlyReads), k.Traits.Has(component.RunsOffline):
		return findObstacleInArguments(k.Name, arguments)
	case k.Data == live.Profiles:
		return "profiles are not compared"
	case k.Role == accounting.RoleWriter:
		return "only prometheus.remote_write and loki.write are recorded"
	case k.Role == accounting.RoleSource:
		return "it could consume the input of the present collector"
	}
	return "it could have effects outside the trial"
}

// substituteKind returns a type with the same arguments and exports as k, but without side effects.
func (t *trial) substituteKind(k component.Kind) component.Kind {
	out := component.Derived{
		Name:      k.Name,
		Arguments: k.Arguments,
		Exports:   k.Exports,
		Check:     k.Check,
		Build: func(env component.Env, arguments any) (component.Instance[any], error) {
			return t.buildComponent(k, env, arguments)
		},
	}.Kind().As(k.Role, k.Traits).At(k.Stability).Shows(k.Data)

	out.IsRemote = k.IsRemote
	out.IsMissing = k.IsMissing
	out.Signals = k.Signals
	out.CachesCredentials = k.CachesCredentials
	return out
}

func (t *trial) buildComponent(k component.Kind, env component.Env, arguments any) (component.Instance[any], error) {
	if reason := findObstacle(k, arguments); reason != "" {
		return t.newStandIn(k, env, reason), nil
	}

	adjust := func(arguments any) any { return t.adjustArguments(k, arguments) }
	if isRecorded(k) {
		env.Dial = t.dialMemory
		adjust = func(arguments any) any { return t.output.redirectEndpoints(env.ID, k.Data, arguments) }
	}
	env.IsTrial = readsLogs(k)

	running, err := k.Build(env, adjust(arguments))
	if err != nil {
		return nil, err
	}
	return &instance{Running: running, kind: k, adjust: adjust}, nil
}

// An instance is a real component with adjusted arguments.
type instance struct {
	component.Running
	kind   component.Kind
	adjust func(arguments any) any
}

// Update implements component.Instance.
func (i *instance) Update(arguments any) error {
	if reason := findObstacle(i.kind, arguments); reason != "" {
		return fmt.Errorf("the trial does not apply the new arguments: %s", reason)
	}
	return i.Running.Update(i.adjust(arguments))
}

// Health implements component.Healther.
func (i *instance) Health() component.Health {
	if health, ok := i.Running.Health(); ok {
		return health
	}
	return component.Health{State: component.Healthy}
}
