package push

import (
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// linkTimeout is the default timeout of loki.write.
const linkTimeout = 10 * time.Second

// A narrowLink divides its bandwidth equally between the requests in progress. A request that has not
// passed within linkTimeout is lost.
type narrowLink struct {
	bytesPerSecond float64

	active   atomic.Int64
	timeouts atomic.Int64
}

func (l *narrowLink) intercept(w http.ResponseWriter, body []byte) bool {
	const step = 50 * time.Millisecond

	l.active.Add(1)
	defer l.active.Add(-1)

	start := time.Now()
	for left := float64(len(body)); left > 0; {
		if time.Since(start) > linkTimeout {
			l.timeouts.Add(1)
			w.WriteHeader(http.StatusRequestTimeout)
			return true
		}

		time.Sleep(step)
		left -= l.bytesPerSecond * step.Seconds() / float64(l.active.Load())
	}
	return false
}

// The link carries three and a half times the usual rate, so the backlog of ten minutes needs four more
// without any waste. At most six full requests at a time pass it within the timeout.
func TestBacklogCatchesUpOverANarrowLink(t *testing.T) {
	for _, tenants := range []int{1, 50} {
		t.Run(fmt.Sprint(tenants, " tenants"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newLinkFixture(t, tenants)
				defer fx.close()

				fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
				fx.writeFor(10 * time.Minute)
				fx.SetFault(nil)

				link := &narrowLink{bytesPerSecond: 3000}
				fx.setIntercept(link.intercept)
				fx.writeFor(7 * time.Minute)

				if link.timeouts.Load() == 0 {
					t.Error("no request has timed out")
				}
				fx.checkCurrent()
			})
		})
	}
}

// Each change comes while requests wait for the limit. After the second restart, twenty tenants need
// 5 to 11 minutes.
func TestChangesDuringACatchUpOverANarrowLinkLoseNothing(t *testing.T) {
	changes := map[string]func(*linkFixture){
		"reload":  (*linkFixture).reload,
		"restart": (*linkFixture).restart,
	}
	for name, change := range changes {
		for _, tenants := range []int{1, 20} {
			t.Run(fmt.Sprint(name, " with ", tenants, " tenants"), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fx := newLinkFixture(t, tenants)
					defer fx.close()

					fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
					fx.writeFor(10 * time.Minute)
					fx.SetFault(nil)

					link := &narrowLink{bytesPerSecond: 3000}
					fx.setIntercept(link.intercept)
					for range 2 {
						fx.writeFor(time.Minute)
						change(fx)
					}
					fx.writeFor(15 * time.Minute)

					fx.checkCurrent()
				})
			})
		}
	}
}

// The responses take so long that the timeouts look like those of a full link. But here fewer requests
// are no faster, and one at a time would deliver less than is written.
func TestBacklogCatchesUpWithASlowReceiverThatSometimesHangs(t *testing.T) {
	f := func(name string, outage interceptor, hangEvery int64, catchUp time.Duration) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newLinkFixture(t, 10)
				defer fx.close()

				fx.setIntercept(outage)
				fx.writeFor(5 * time.Minute)

				fx.setIntercept(respondSlowly(hangEvery))
				fx.writeFor(catchUp)

				missing := fx.lines - len(fx.receivedLines())/linkStreams
				if age := time.Duration(missing) * linkInterval; age > time.Minute {
					t.Errorf("the newest line of a stream is %s old on average", age)
				}
			})
		})
	}

	fail := func(w http.ResponseWriter, _ []byte) bool {
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	f("one in 30", fail, 30, 3*time.Minute)
	f("one in 3", fail, 3, 5*time.Minute)

	// This outage starts a limit, which may be held for five minutes.
	f("one in 30 after timeouts", hang, 30, 10*time.Minute)
}

func hang(w http.ResponseWriter, _ []byte) bool {
	time.Sleep(linkTimeout + time.Second)
	w.WriteHeader(http.StatusRequestTimeout)
	return true
}

func respondSlowly(hangEvery int64) interceptor {
	var requests atomic.Int64
	return func(w http.ResponseWriter, body []byte) bool {
		if requests.Add(1)%hangEvery == 0 {
			return hang(w, body)
		}

		time.Sleep(linkTimeout * 6 / 10)
		return false
	}
}

// One request at a time would deliver only twice the usual rate.
func TestTimeoutsOfAnOutageDoNotSlowDownItsCatchUp(t *testing.T) {
	for _, tenants := range []int{1, 20} {
		t.Run(fmt.Sprint(tenants, " tenants"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newLinkFixture(t, tenants)
				defer fx.close()

				fx.setIntercept(hang)
				fx.writeFor(5 * time.Minute)

				fx.setIntercept(func(http.ResponseWriter, []byte) bool {
					time.Sleep(2 * time.Second)
					return false
				})
				fx.writeFor(time.Minute)

				fx.checkCurrent()
			})
		})
	}
}

const (
	linkStreams  = 100
	linkInterval = 5 * time.Second
)

// A linkFixture writes about 850 bytes a second, in requests of up to 4 KiB.
type linkFixture struct {
	*fixture
	tenants int
	lines   int // of each stream
}

func newLinkFixture(t *testing.T, tenants int) *linkFixture {
	fx := newFixture(t, func(c *Config) {
		c.Drain = 0
		c.Endpoints[0].BatchBytes = 4096
		c.Endpoints[0].MaxBackoff = 10 * time.Second
		c.Endpoints[0].Timeout = linkTimeout
	})
	return &linkFixture{fixture: fx, tenants: tenants}
}

// close also waits for the requests that are still on the link.
func (fx *linkFixture) close() {
	fx.fixture.close()
	time.Sleep(2 * linkTimeout)
}

func (fx *linkFixture) reload() {
	fx.cfg.Endpoints = slices.Clone(fx.cfg.Endpoints)
	fx.cfg.Endpoints[0].BatchWait += time.Millisecond

	if err := fx.Update(fx.cfg); err != nil {
		fx.t.Fatal(err)
	}
}

func (fx *linkFixture) restart() {
	fx.stop()
	fx.start()
}

func (fx *linkFixture) writeFor(d time.Duration) {
	for range d / linkInterval {
		var batch []logs.Entry
		for s := range linkStreams {
			tenant := fmt.Sprint("t", s%fx.tenants)
			batch = append(batch, fx.newEntry(fmt.Sprint(s, " ", fx.lines), "stream", fmt.Sprint(s), "__tenant_id__", tenant))
		}

		if err := fx.Append(fx.t.Context(), batch); err != nil {
			fx.t.Fatal(err)
		}
		fx.lines++
		time.Sleep(linkInterval)
	}
}

// checkCurrent checks that the receiver has all lines, in order, 10 s after the last was written.
func (fx *linkFixture) checkCurrent() {
	fx.t.Helper()

	time.Sleep(5 * time.Second)
	fx.checkOrder(linkStreams, fx.lines)
}
