package remotewrite

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// rejectVersion2 is the fault of a receiver that supports only remote write 1.0.
func rejectVersion2(w http.ResponseWriter, r request) bool {
	return r.kind == wire.KindWrite2 && failWith(http.StatusUnsupportedMediaType)(w, r)
}

func TestATemporaryErrorDuringTheFallbackLosesNothing(t *testing.T) {
	for _, status := range []int{401, 429, 503} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig(t, func(c *Config) { c.Endpoints[0].Message = Message2 })
				defer g.close()

				store := newTenantStore(g.rcv)
				store.setFault(everyTenant, rejectVersion2)
				store.setFault("", failWith(status))
				store.setFault("a", failWith(status))

				g.appendRound(0, 2, "", "a")
				advance(10 * time.Second)
				g.appendRound(1, 2, "", "a")
				g.appendRound(0, 2, "healthy")
				advance(10 * time.Second)
				store.check(t, 2, 1, "healthy")

				store.restore([]string{"", "a"})
				advance(3 * time.Minute)
				store.check(t, 2, 2, "", "a")
			})
		})
	}
}

func TestARejectedSampleDoesNotPreventTheFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Message = Message2 })
		defer g.close()

		store := newTenantStore(g.rcv)
		store.setFault(everyTenant, rejectVersion2)
		store.setFault("late", func(w http.ResponseWriter, _ request) bool {
			http.Error(w, "too old sample", http.StatusBadRequest)
			return true
		})

		g.appendRound(0, 2, "late")
		advance(10 * time.Second)
		g.appendRound(0, 2, "healthy")
		advance(10 * time.Second)
		store.check(t, 2, 1, "healthy")
	})
}
