package micro

import (
	"bytes"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// perTarget is the number of samples of a target.
const perTarget = 1000

// renderPages returns the scrape responses of n targets.
func renderPages(n int, kube bool) (texts [][]byte) {
	fleet := testbed.NewFleet(testbed.FleetConfig{Targets: n, Series: perTarget - 1, Kube: kube})
	for i := range n {
		texts = append(texts, bytes.Clone(fleet.Exposition(i, 7)))
	}
	return texts
}

// A sampleLine is a sample in the text format.
type sampleLine struct{ series, value []byte }

// splitSamples returns the samples of a page.
func splitSamples(page []byte) (list []sampleLine) {
	for text := range bytes.Lines(page) {
		if text[0] == '#' {
			continue
		}
		i := bytes.LastIndexByte(text, ' ')
		list = append(list, sampleLine{text[:i], bytes.TrimSpace(text[i+1:])})
	}
	return list
}

// cpuTime returns the CPU time of this process.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// measureCPU benchmarks do, which processes the given number of units, and reports the CPU time per
// unit.
func measureCPU(b *testing.B, unit string, units int, do func()) {
	b.Helper()
	start := cpuTime()
	for b.Loop() {
		do()
	}
	b.ReportMetric(float64(cpuTime()-start)/float64(b.N)/float64(units), "cpu-ns/"+unit)
}

func TestPagesHaveTheirSamples(t *testing.T) {
	f := func(kube bool) {
		t.Helper()
		for _, page := range renderPages(3, kube) {
			if n := len(splitSamples(page)); n != perTarget {
				t.Errorf("%d samples; want %d", n, perTarget)
			}
		}
	}
	f(false)
	f(true)
}
