package operator

import (
	"github.com/prometheus/prometheus/config"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Job is one scrape configuration of an object, with its targets. It is immutable, except with
// Config.ReusesTargets.
type Job struct {
	Name      string // unique among all jobs: podMonitor/namespace/name/0
	Namespace string // of the object
	Object    string // name of the object

	// Scrape is complete: it includes defaults and secrets. Discovery and target relabelling have
	// already been applied; the scrape settings and metric relabelling are left to the caller. The
	// pointer changes only if the configuration does.
	Scrape *config.ScrapeConfig

	Targets []Target
}

// A Target is one endpoint to scrape. It is immutable.
type Target struct {
	// Labels holds the final public labels, and the internal labels that control scraping:
	// __address__, __scheme__, __metrics_path__, __param_*, __scrape_interval__, __scrape_timeout__
	// and the histogram settings. The labels of owner.Location.SetLabels give the target's
	// location.
	Labels telemetry.Labels

	// Own holds the labels discovered for this target alone, and Shared the labels of its group,
	// both before relabelling and without the job's defaults. Own takes precedence.
	Own, Shared telemetry.Labels
}
