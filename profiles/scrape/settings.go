package scrape

import (
	"log/slog"
	"net/http"
	"reflect"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// poolSettings holds a Config and the objects derived from it. The struct is immutable, but the
// objects are not. A job uses the settings that were current when it was created.
type poolSettings struct {
	cfg     Config
	client  *http.Client
	log     *slog.Logger
	metrics *poolMetrics
	bodies  *bodyPool
}

// newSettings returns the settings for cfg, reusing objects from before, which may be nil.
func newSettings(cfg Config, before *poolSettings) (*poolSettings, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	s := &poolSettings{cfg: cfg, log: cfg.Log}
	if before != nil {
		s.metrics = before.metrics
		s.bodies = before.bodies
	} else {
		s.bodies = &bodyPool{}
	}

	if before != nil && reflect.DeepEqual(before.cfg.HTTP, cfg.HTTP) {
		s.client = before.client
		return s, nil
	}

	// A slot makes several concurrent requests to a target, but only one connection is worth keeping.
	var err error
	s.client, err = httpauth.NewScrapeClient(cfg.HTTP, cfg.JobName, cfg.Dial, 1)
	return s, err
}

const userAgent = "divvy"
