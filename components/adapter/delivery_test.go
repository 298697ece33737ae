package adapter

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A retryingEngine has delivered data, and its last request has failed.
type retryingEngine struct{ DeliveryEngine }

func (retryingEngine) Health() (time.Time, error) { return time.Time{}, nil }

func (retryingEngine) Status() []deliver.Status {
	return []deliver.Status{{Sent: 1, FailingSince: time.Unix(1, 0), Err: "connection refused"}}
}

func TestHealthNamesAShortOutage(t *testing.T) {
	h := Delivery{DeliveryEngine: retryingEngine{}, Items: "lines"}.Health()
	if h.State != component.Healthy || h.Message != "lines wait for a retry: connection refused" {
		t.Errorf("got %+v", h)
	}
}
