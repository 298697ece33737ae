package testbed

import (
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
)

// A body is the exposition of one target, rendered once. About two in five
// values change with every scrape: their digits are patched in place, which
// keeps the length of every line.
//
//	# TYPE app_requests_total counter
//	app_requests_total{code="200",…,pod="web-5f3a"} 1004711
//	                                                 └────┘ digitRun
type body struct {
	text      []byte
	digitRuns []digitRun
	lines     []int   // offset of every sample line, and of the end
	increase  float64 // of all values in one scrape, unless their digits overflow
}

// A digitRun is a range of width digits at offset at that changes between scrapes. In a sample
// value it follows a constant first digit; in a label value it counts the replacements of a pod.
type digitRun struct {
	at    int
	width int
	start uint64
	step  uint64 // size of an increment
	every uint64 // scrapes between increments; 0: constant
	phase uint64 // scrapes by which it is ahead of the others
}

// patchValues writes the values of the n-th scrape into b.
func (b *body) patchValues(n uint64) {
	for _, s := range b.digitRuns {
		v := s.start
		if s.every > 0 {
			v += (n + s.phase) / s.every * s.step
		}

		for i := s.at + s.width - 1; i >= s.at; i-- {
			b.text[i] = '0' + byte(v%10)
			v /= 10
		}
	}
}

// A renderer writes one target's exposition.
type renderer struct {
	body
	rnd             *rand.Rand
	pod             string
	openMetrics     bool
	remaining       int    // series still to be written
	constantPercent int    // percentage of values that never change
	renew           uint64 // as FleetConfig.Renew
	onlyCounters    bool   // no value falls
}

// renderBody returns the exposition of the target name. Equal arguments give equal
// bodies.
func renderBody(name string, cfg FleetConfig) *body {
	h := fnv.New64a()
	h.Write([]byte(name))

	r := &renderer{
		rnd:             rand.New(rand.NewPCG(h.Sum64(), uint64(cfg.Series))),
		openMetrics:     cfg.OpenMetrics,
		remaining:       cfg.Series,
		constantPercent: 60,
		renew:           uint64(cfg.Renew),
		onlyCounters:    cfg.Replicas > 0,
	}
	r.pod = fmt.Sprintf("web-%08x-%s", h.Sum64()>>32, name)

	if cfg.Kube {
		r.constantPercent = 96
		r.writePodFamilies(name)
	}
	for i := 0; r.remaining > 0; i++ {
		r.writeFamily(i)
	}

	r.lines = append(r.lines, len(r.text))
	return &r.body
}

// writeFamily writes the i-th family. The mix of types and sizes is typical of exporters.
func (r *renderer) writeFamily(i int) {
	switch i % 4 {
	case 0:
		r.writeRequestCounters(fmt.Sprintf("app_http_requests_%d_total", i/4))
	case 1:
		if !r.onlyCounters {
			r.writeGauges(fmt.Sprintf("app_pool_connections_%d", i/4))
		}
	case 2:
		r.writeHistogram(fmt.Sprintf("app_request_duration_%d_seconds", i/4))
	case 3:
		r.writeDeviceCounters(fmt.Sprintf("node_disk_io_time_%d_seconds_total", i/4))
	}
}

func (r *renderer) writeRequestCounters(name string) {
	r.writeFamilyHeader(name, "counter", "Requests answered, by method, code and route.")
	for _, method := range []string{"GET", "POST"} {
		for _, code := range []string{"200", "204", "404", "500"} {
			labels := fmt.Sprintf(`code="%s",method="%s",route="/api/v1/items/{id}",pod="%s"`, code, method, r.pod)
			r.writeSample(name, labels)
		}
	}
}

func (r *renderer) writeGauges(name string) {
	r.writeFamilyHeader(name, "gauge", "Connections of the pool, by state.")
	for _, state := range []string{"idle", "active", "waiting"} {
		r.writeSample(name, fmt.Sprintf(`pool="primary",state="%s"`, state))
	}
}

func (r *renderer) writeHistogram(name string) {
	r.writeFamilyHeader(name, "histogram", "Time to the last byte of the answer.")
	for _, le := range []string{"0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1.0", "2.5", "+Inf"} {
		r.writeSample(name+"_bucket", fmt.Sprintf(`route="/api/v1/items/{id}",le="%s"`, le))
	}
	r.writeSample(name+"_sum", `route="/api/v1/items/{id}"`)
	r.writeSample(name+"_count", `route="/api/v1/items/{id}"`)
}

func (r *renderer) writeDeviceCounters(name string) {
	r.writeFamilyHeader(name, "counter", "Time that the device was busy.")
	for d := range 5 {
		r.writeSample(name, fmt.Sprintf(`device="nvme%dn1",pod="%s"`, d, r.pod))
	}
}

// writeFamilyHeader writes the HELP and TYPE lines, if the target has a series left.
func (r *renderer) writeFamilyHeader(name, metricType, help string) {
	if r.remaining == 0 {
		return
	}
	r.text = append(r.text, formatFamilyHeader(name, metricType, help, r.openMetrics)...)
}

// formatFamilyHeader returns HELP and TYPE lines. OpenMetrics names a counter's family
// without the suffix of its series.
func formatFamilyHeader(name, metricType, help string, openMetrics bool) string {
	if openMetrics && metricType == "counter" {
		name = strings.TrimSuffix(name, "_total")
	}
	return fmt.Sprintf("# HELP %s %s\n# TYPE %s %s\n", name, help, name, metricType)
}

// writeSample writes one sample line, if the target has a series left.
func (r *renderer) writeSample(name, labels string) {
	if r.remaining == 0 {
		return
	}

	r.startSample(name)
	r.text = append(r.text, '{')
	r.text = append(r.text, labels...)
	r.text = append(r.text, "} "...)
	r.writeValue()
	r.text = append(r.text, '\n')
}

// startSample writes the metric name of a sample line.
func (r *renderer) startSample(name string) {
	r.remaining--
	r.lines = append(r.lines, len(r.text))
	r.text = append(r.text, name...)
}

// writeValue writes a value with a realistic distribution: most values (r.constantPercent) are
// short and constant, and the rest change with every scrape.
func (r *renderer) writeValue() {
	constants := []string{"0", "0", "0", "1", "1", "2", "17", "0.5", "1.048576e+06"}
	if r.rnd.IntN(100) < r.constantPercent {
		r.text = append(r.text, constants[r.rnd.IntN(len(constants))]...)
		return
	}

	s := digitRun{width: 1 + r.rnd.IntN(6), start: r.rnd.Uint64N(1e6), step: 1 + r.rnd.Uint64N(97), every: 1}
	if r.onlyCounters { // the digits have room to grow
		s.width = max(s.width, 5)
		s.start %= 1e4
	}

	increase := float64(s.step)
	r.text = strconv.AppendUint(r.text, 1+r.rnd.Uint64N(9), 10)
	if r.rnd.IntN(4) == 0 {
		r.text = append(r.text, '.')
		increase /= math.Pow10(s.width)
	}
	r.increase += increase

	s.at = len(r.text)
	r.text = append(r.text, "000000"[:s.width]...)
	r.digitRuns = append(r.digitRuns, s)
}
