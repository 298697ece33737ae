package component

import (
	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/reachability"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Optional interfaces of an Instance that provide cluster status. All of them use only in-memory
// state.
type (
	// A Scraper has targets. With clustering it also lists the targets of other nodes.
	Scraper interface {
		Targets() []status.Target

		// TargetSummary returns a summary of the target set. It is called every few seconds.
		TargetSummary() status.TargetSummary

		// Scrapes returns this node's recent scrapes of a target, oldest first, or none for an
		// unknown key. Only the latest failure has its original error; earlier failures have a
		// generic one.
		Scrapes(key owner.Key) []status.Scrape

		// Discovered returns the discovered labels of a target, including labels that start with
		// __, or false for an unknown key.
		Discovered(key owner.Key) (telemetry.Labels, bool)

		// Origins returns the discovered labels of all targets for which wanted returns true.
		Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels
	}

	// A Summarizer is a Scraper that can iterate over its targets while omitting the job, URL and
	// labels of targets that this node does not scrape. Keys are unique.
	Summarizer interface {
		Summaries(yield func(status.Target) bool)
	}

	// A Continuer is a Scraper that may continue the series of other components and nodes: see Env.FindEnded.
	Continuer interface {
		FindListing(status.TargetRef) status.Listing
	}

	// A Lister has a list of targets or logs, which nodes compare to find stale discovery.
	// Every Scraper is one.
	Lister interface{ TargetSummary() status.TargetSummary }

	// A Prober returns the settings with which it fetches a target, or nil for an unknown key.
	Prober interface {
		NewProbe(key owner.Key) *reachability.Target
	}

	// A Weigher reports the load that its targets or logs put on this node. It lists the targets
	// that this node has scraped, even if another node now owns them.
	Weigher interface{ Costs() []status.Cost }

	// A Namer returns the name of a log source that the cluster shares, or "" for an unknown key.
	Namer interface{ NameOf(key owner.Key) string }

	// A Renewer keeps connections to host names. Renew resolves the names again, because users
	// reload after a server has moved, even if the configuration is unchanged.
	Renewer interface{ Renew() }

	// A Relabeller applies relabelling rules to targets. Explain returns the relabelling steps of
	// each target for which wanted returns true, including dropped targets, for which after is
	// empty. wanted receives labels with passwords redacted. Other targets cost only the evaluation
	// of the rules.
	Relabeller interface {
		Explain(wanted func(before, after telemetry.Labels) bool) []status.Relabelling
	}

	// A Reader reads log lines.
	Reader interface{ Sources() []status.Source }

	// A LossReporter reports the log lines that it has read or received but not forwarded.
	LossReporter interface{ Losses() []status.Loss }

	// An Accountant has counts that are not in the ledger of Env.Flow: see Ledger.SetCopies.
	Accountant interface{ ListCounts() []accounting.Entry }

	// A Relay may send its items to the nodes of its own cluster, where they enter again.
	Relay interface{ SendsToCluster() bool }

	// A VolumeSource reports the series or the traffic that it sends.
	VolumeSource interface{ AddVolume(*volume.Builder) }

	// A SeriesSource reports the active series that it sends.
	SeriesSource interface{ TakeSnapshots() []volume.Snapshot }

	// A Deliverer sends data to endpoints.
	Deliverer interface {
		Endpoints() []status.Endpoint

		// History returns the last hour of an endpoint's statistics, oldest first, or none for an
		// unknown endpoint.
		History(endpoint string) []status.Point
	}
)

// As returns the instance as a T, such as a Scraper, if it implements T.
func (r Running) As[T any]() (T, bool) {
	t, ok := r.instance.(T)
	return t, ok
}
