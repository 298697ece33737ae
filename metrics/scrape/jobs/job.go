package jobs

import (
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Job is a set of targets with common settings. It is immutable.
type Job struct {
	Name     string    // unique
	Settings *Settings // the same pointer as before unless they have changed

	// Targets are final: no rules are applied to them any more. No two of all
	// jobs may have the same URL and public labels.
	Targets []telemetry.Target

	// Foreign has the key of each target on nodes of other software. It is empty if these nodes use
	// the same keys.
	Foreign []owner.Key
}

// Settings configure how the targets of a job are scraped. They are immutable.
type Settings struct {
	// Scrape holds the job's own settings. FinalKeys is always set, and the fields from Self on are
	// replaced by the values passed to New.
	Scrape scrape.Config

	Rules []*relabel.Config // metric relabelling rules, which must be valid
}
