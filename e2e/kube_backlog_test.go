package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// An outage lasts longer than the receiver's out-of-order window while logs change owners: one node
// restarts, and one without a backlog joins. The receiver rejects no line afterwards, because the
// oldest lines in the cluster are sent first.
func TestKubernetesLogsOfAnOutageArriveInOrder(t *testing.T) {
	t.Parallel()
	const window = 20 * time.Second
	s := newPodLogSetup(t, 10, "a", "b", "c", "d")
	for _, name := range []string{"a", "b", "c", "d"} {
		s.node(name).configure(strings.Replace(fmt.Sprintf(podLogsConfig, s.namespace, s.host),
			"max_backoff_period", fmt.Sprintf("order_window = %q\n    max_backoff_period", window), 1))
	}
	s.receiver.SetLimits(loki.Config{MaxBehind: window})
	stop := s.startWriting()
	s.start("a", "b", "c")
	s.wait(3 * time.Second)
	s.receiver.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
	s.wait(window)
	s.node("b").stop()
	s.node("b").start()
	s.wait(window)
	s.start("a", "b", "c", "d")
	s.wait(5 * time.Second)
	s.receiver.SetFault(nil)
	s.wait(5 * time.Second)
	stop()
	s.checkLines(s.countWritten()) // other tests count duplicates
	if n := s.receiver.Rejected(loki.TooFarBehind); n > 0 {
		t.Errorf("%d lines were rejected, since newer ones of their streams had arrived before", n)
	}
}
