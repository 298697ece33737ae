package component

import (
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/probe"
	"github.com/divvy-collector/divvy/internal/volume"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Powers of an Instance by which the fleet is understood. All of them answer
// from memory.
type (
	// A Scraper has targets. With clustering it lists those of the other nodes,
	// too.
	Scraper interface {
		Targets() []status.Target

		// Census returns which ones they are, in short. It is asked for every
		// few seconds.
		Census() status.Census

		// Scrapes returns the recent scrapes of a target by this node, the
		// oldest first; none if the key is not known. Of those that failed the
		// last one has its error; the others have one that says just that.
		Scrapes(key owner.Key) []status.Scrape

		// Discovered returns the labels that a target came with, those that
		// begin with __ included, or false if the key is not known.
		Discovered(key owner.Key) (telemetry.Labels, bool)

		// Origins returns the same of all targets that are wanted, by key.
		Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels
	}

	// A Summarizer is a Scraper that can yield its targets without the job, the URL and the labels
	// of those that this node does not scrape. No key comes twice.
	Summarizer interface {
		Summaries(yield func(status.Target) bool)
	}

	// A Lister has a list of targets or logs, which nodes compare to find stale discovery.
	// Every Scraper is one.
	Lister interface{ Census() status.Census }

	// A Prober returns the settings with which it fetches a target, or nil for an unknown key.
	Prober interface {
		NewProbe(key owner.Key) *probe.Target
	}

	// A Weigher knows what its targets or logs cost this node. It lists those that this
	// node has scraped, also if they are another one's by now.
	Weigher interface{ Costs() []status.Cost }

	// A Namer shares logs, and knows what each is called; "" if it has none of that key.
	Namer interface{ NameOf(key owner.Key) string }

	// A Renewer keeps connections to names. Renew has them resolved again: people
	// reload when something has moved, whether or not the configuration changed.
	Renewer interface{ Renew() }

	// A Relabeller passes targets on through rules. Explain returns the way of
	// each target that wanted returns true for, among them those that it drops:
	// they have no labels after. wanted sees labels as they are shown, without
	// passwords; nothing but the rules themselves is worked out for the others.
	Relabeller interface {
		Explain(wanted func(before, after telemetry.Labels) bool) []status.Relabelling
	}

	// A Reader reads lines of logs.
	Reader interface{ Sources() []status.Source }

	// A Loser does not pass on all lines of logs that it reads or gets.
	Loser interface{ Losses() []status.Loss }

	// An Accountant has counts that are not in the ledger of Env.Flow: see Ledger.SetCopies.
	Accountant interface{ ListCounts() []accounting.Entry }

	// A VolumeSource knows the series or the traffic that it sends.
	VolumeSource interface{ AddVolume(*volume.Builder) }

	// A SeriesSource knows the active series that it sends.
	SeriesSource interface{ TakeSnapshots() []volume.Snapshot }

	// A Deliverer sends what it gets to endpoints.
	Deliverer interface {
		Endpoints() []status.Endpoint

		// History returns the last hour of an endpoint, the oldest point
		// first; none if there is no endpoint of that name.
		History(endpoint string) []status.Point
	}
)

// Power returns the instance as a T, such as a Scraper, if it is one.
func Power[T any](r Running) (T, bool) {
	t, ok := r.instance.(T)
	return t, ok
}
