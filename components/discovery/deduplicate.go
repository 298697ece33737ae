package discovery

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// Deduplicate returns the component type discovery.deduplicate.
func Deduplicate() component.Kind {
	return component.Of[deduplicateArguments, deduplicateExports]("discovery.deduplicate", newDeduplicator).
		As(accounting.RoleProcessor, component.RunsOffline, component.ExportsOnBuild).Shows(live.Targets)
}

type deduplicateArguments struct {
	Targets []args.Target `alloy:"targets,attr"`
	Exclude []args.Target `alloy:"exclude,attr,optional"` // scraped by other components
}

// MappedExport implements component.TargetMapper.
func (deduplicateArguments) MappedExport() string { return "output" }

type deduplicateExports struct {
	Output []args.Target `alloy:"output,attr"`
}

// A deduplicator is one discovery.deduplicate. It does all its work in Update.
type deduplicator struct {
	env      component.Env
	show     func([]telemetry.Target)
	targets  targetlist.Memo[endpointKeys]
	excluded targetlist.Memo[endpointKeys]
}

// newDeduplicator exports the remaining targets before it returns.
func newDeduplicator(env component.Env, a deduplicateArguments) (component.Instance[deduplicateArguments], error) {
	d := &deduplicator{env: env, show: adapter.ShowTargets(env)}
	return d, d.Update(a)
}

// Run blocks until ctx is done.
func (d *deduplicator) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update exports one target for each endpoint that is not excluded.
func (d *deduplicator) Update(a deduplicateArguments) error {
	seen := map[string]bool{}
	for _, keys := range d.excluded.Map(args.ViewTargets(a.Exclude), buildEndpointKeys) {
		seen[keys.byAddress] = true
		seen[keys.byPod] = true
	}

	// All nodes must choose the same target, whatever the order of discovery.
	targets := slices.SortedFunc(slices.Values(args.ViewTargets(a.Targets)), compareDuplicates)
	var kept []telemetry.Target
	for i, keys := range d.targets.Map(targets, buildEndpointKeys) {
		if !seen[keys.byAddress] && !seen[keys.byPod] {
			kept = append(kept, targets[i])
		}
		seen[keys.byAddress] = true
		seen[keys.byPod] = true
	}

	d.show(kept)
	counts := accounting.Counts{Out: int64(len(kept)), Dropped: int64(len(targets) - len(kept))}
	d.env.Flow.Ledger().SetCopies([]accounting.Entry{{Unit: accounting.Targets, Counts: counts}})

	d.env.Export(deduplicateExports{Output: args.FromTargets(kept)})
	return nil
}

// compareDuplicates orders targets by address, and then by their other labels. It ignores the labels
// of discovery, which often change: the choice would change with them, and rename the series.
func compareDuplicates(a, b telemetry.Target) int {
	if order := strings.Compare(a.Get(model.AddressLabel), b.Get(model.AddressLabel)); order != 0 {
		return order
	}

	isMeta := func(name string) bool { return strings.HasPrefix(name, model.MetaLabelPrefix) }
	return labels.Compare(a.DropReserved(isMeta), b.DropReserved(isMeta))
}

// endpointKeys identify the page that a target serves. Targets that share either key are duplicates.
type endpointKeys struct {
	byAddress string
	byPod     string // a dual-stack pod has two addresses; without a pod, it equals byAddress
}

func buildEndpointKeys(t telemetry.Target) endpointKeys {
	params := url.Values{}
	t.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, model.ParamLabelPrefix) {
			params.Set(l.Name, l.Value)
		}
	})

	address := t.Get(model.AddressLabel)
	page := cmp.Or(t.Get(model.MetricsPathLabel), "/metrics") + "?" + params.Encode()
	keys := endpointKeys{byAddress: address + page, byPod: address + page}

	_, port, err := net.SplitHostPort(address)
	if pod := t.Get("pod"); pod != "" && err == nil {
		keys.byPod = t.Get("namespace") + " " + pod + ":" + port + page
	}
	return keys
}
