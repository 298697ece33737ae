package kafka

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestResetsAreReportedOnlyIfTheyLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported error
		h := &healthCheck{report: func(err error) { reported = err }}
		f := func(err error, want bool) {
			t.Helper()
			reported = nil
			h.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, err)
			if (reported != nil) != want {
				t.Errorf("%v is reported as %v", err, reported)
			}
		}

		f(syscall.ECONNRESET, false)
		f(syscall.ECONNRESET, false)
		f(nil, false)

		time.Sleep(time.Minute)
		f(syscall.ECONNRESET, false)
		f(syscall.ECONNREFUSED, true)
		time.Sleep(hangUpGrace)
		f(syscall.ECONNRESET, true)
	})
}
