package components

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/httpauth"
)

func TestMain(m *testing.M) {
	httpauth.ConfigureLibraries() // as cmd/divvy does

	// The discoverer sleeps for 15 seconds after an error, even if it is cancelled.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/prometheus/prometheus/discovery/consul.(*Discovery).initialize"))
}
