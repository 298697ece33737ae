package kubernetes

import (
	"context"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// reportInvalidObjects keeps the invalid objects in the status, and logs each once, until ctx is done.
// It polls, because their errors arise in the translation, in discovery and in the scrape pools.
func (s *operatorScraper) reportInvalidObjects(ctx context.Context) {
	accounting.PollFaults(ctx, condition.InputInvalid, s.listInvalidObjects, func(c condition.Condition) {
		s.env.Log.Warn("targets of an object are not scraped", "object", c.Endpoint, "err", c.Detail)
	})
}

// listInvalidObjects returns the errors by object.
func (s *operatorScraper) listInvalidObjects() map[string]string {
	if s.engine.Health() != nil { // a failing watch is no fault of the objects that use it
		return nil
	}

	invalid := map[string]string{}
	for _, o := range s.listObjects() {
		if o.Err != nil {
			invalid[o.Namespace+"/"+o.Name] = "invalid object: " + status.HidePasswords(o.Err.Error())
		}
	}
	return invalid
}

// listInvalidObjects returns the errors by object, if this node writes them and the server is reachable.
func (w *objectWriter[A]) listInvalidObjects() map[string]string {
	s, isOwner, _ := w.status()
	if !isOwner || s.Err != "" {
		return nil
	}

	invalid := map[string]string{}
	for _, o := range s.Objects {
		if o.Err != "" {
			invalid[o.Namespace+"/"+o.Name] = "rejected object: " + o.Err
		}
	}
	return invalid
}
