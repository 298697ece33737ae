package main

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

func TestMeasurementBeginsBetweenTwoWrites(t *testing.T) {
	f := func(earliest, want int64) {
		t.Helper()
		if got := findMidInterval(time.Unix(earliest, 0), 10*time.Second).Unix(); got != want {
			t.Errorf("from %d: %d; want %d", earliest, got, want)
		}
	}
	f(100, 105)
	f(105, 105)
	f(106, 115)
}

func TestMissingOrWrongOutputsFailARun(t *testing.T) {
	s := scenario{targets: 40, series: 11, interval: 10 * time.Second}
	f := func(received testbed.Report, isValid bool) {
		t.Helper()
		after := snapshot{at: time.Unix(30, 0), status: testbed.Status{Increase: 100, Receiver: received}}
		if err := s.checkOutputs(snapshot{at: time.Unix(0, 0)}, after); (err == nil) != isValid {
			t.Errorf("%+v: %v", received, err)
		}
	}
	f(testbed.Report{Scrapes: 120, Samples: 180, Increase: 300}, true)
	f(testbed.Report{Scrapes: 120, Samples: 179, Increase: 300}, false)
	f(testbed.Report{Scrapes: 120, Samples: 180, Increase: 290}, false)
	f(testbed.Report{Scrapes: 120, Samples: 180, Increase: 300, Series: 1}, false)
}
