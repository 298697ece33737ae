package platforms

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	// After an error, Prometheus' discoverer for Consul sleeps for 15 seconds before it notices its end.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/prometheus/prometheus/discovery/consul.(*consulService).watch"))
}
