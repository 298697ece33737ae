// Command profilefarm simulates many profiling targets, to measure the cost of scraping them, and a
// receiver that counts and discards profiles:
//
//	profilefarm targets port
//
// The targets are 127.2.0.1:port, 127.2.0.2:port, …, and serve profiles of realistic size: 1,000
// stacks for memory, with growing counters, 60 for mutexes, 200 for goroutines and 300 for CPU. The
// receiver is 127.2.255.1:port; GET /taken returns the numbers of profiles and bytes received.
package main

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/google/pprof/profile"
)

// snapshotCount is the number of successive memory and mutex profiles.
const snapshotCount = 40

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("usage: profilefarm targets port")
	}
	targets, err := strconv.Atoi(args[0])
	if err != nil {
		return fmt.Errorf("read number of targets: %w", err)
	}
	failed := make(chan error)
	serve := func(addr string, h http.Handler) {
		go func() { failed <- http.ListenAndServe(addr+":"+args[1], h) }()
	}
	f := newTargetHandler()
	for i := range targets {
		serve(fmt.Sprintf("127.2.%d.%d", i/250, i%250+1), f)
	}
	serve("127.2.255.1", &countingReceiver{})
	fmt.Printf("memory %d, mutex %d, goroutine %d, process_cpu %d bytes\n",
		len(f.memory[0]), len(f.mutex[0]), len(f.goroutine), len(f.cpu))
	return <-failed
}

// A targetHandler serves the same profiles for all targets.
type targetHandler struct {
	startedAt       time.Time
	memory, mutex   [][]byte // by snapshot
	goroutine, cpu  []byte
	memory0, mutex0 *profileGenerator
}

func newTargetHandler() *targetHandler {
	f := &targetHandler{startedAt: time.Now(), memory0: newProfileGenerator(1000, "alloc_objects", "alloc_space", "inuse_objects", "inuse_space")}
	f.mutex0 = newProfileGenerator(60, "contentions", "delay")
	for range snapshotCount {
		f.memory, f.mutex = append(f.memory, f.memory0.nextProfile()), append(f.mutex, f.mutex0.nextProfile())
	}
	f.goroutine = newProfileGenerator(200, "goroutine").nextProfile()
	f.cpu = newProfileGenerator(300, "samples", "cpu").nextProfile()
	return f
}

func (h *targetHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	snapshot := min(int(time.Since(h.startedAt)/(15*time.Second)), snapshotCount-1)
	switch r.URL.Path {
	case "/debug/pprof/allocs":
		_, _ = w.Write(h.memory[snapshot])
	case "/debug/pprof/mutex":
		_, _ = w.Write(h.mutex[snapshot])
	case "/debug/pprof/goroutine":
		_, _ = w.Write(h.goroutine)
	case "/debug/pprof/profile":
		seconds, _ := strconv.Atoi(r.FormValue("seconds"))
		select {
		case <-time.After(time.Duration(seconds) * time.Second):
			_, _ = w.Write(h.cpu)
		case <-r.Context().Done():
		}
	default:
		http.NotFound(w, r)
	}
}

// A profileGenerator simulates the cumulative profile of a running program.
type profileGenerator struct {
	r *rand.Rand
	p *profile.Profile
}

// newProfileGenerator returns a generator with the given number of stacks. They have about 15
// frames, with names of realistic length.
func newProfileGenerator(stacks int, types ...string) *profileGenerator {
	s := &profileGenerator{r: rand.New(rand.NewPCG(1, 2)), p: &profile.Profile{}}
	for _, t := range types {
		s.p.SampleType = append(s.p.SampleType, &profile.ValueType{Type: t, Unit: "count"})
	}
	m := &profile.Mapping{ID: 1, Start: 0x400000, Limit: 0x4000000, File: "/usr/bin/service", HasFunctions: true}
	s.p.Mapping = []*profile.Mapping{m}
	for i := range uint64(stacks*3/2 + 20) {
		f := &profile.Function{
			ID: i + 1, Name: fmt.Sprintf("github.com/somebody/service/internal/part%d.(*Thing).Method%d", i%37, i),
			Filename: fmt.Sprintf("/go/src/github.com/somebody/service/internal/part%d/file%d.go", i%37, i%200),
		}
		s.p.Function = append(s.p.Function, f)
		s.p.Location = append(s.p.Location, &profile.Location{
			ID: i + 1, Mapping: m, Address: 0x400000 + i*0x1234, Line: []profile.Line{{Function: f, Line: int64(i % 900)}},
		})
	}
	for range stacks {
		x := &profile.Sample{Value: make([]int64, len(types)), NumLabel: map[string][]int64{"bytes": {int64(16 << s.r.IntN(10))}}}
		for range 8 + s.r.IntN(15) {
			x.Location = append(x.Location, s.p.Location[s.r.IntN(len(s.p.Location))])
		}
		s.p.Sample = append(s.p.Sample, x)
	}
	return s
}

// nextProfile increases the values of a third of the stacks and returns the encoded profile.
func (g *profileGenerator) nextProfile() []byte {
	g.p.TimeNanos = time.Now().UnixNano()
	for _, x := range g.p.Sample {
		if g.r.IntN(3) > 0 && x.Value[0] > 0 {
			continue
		}
		for i := range x.Value {
			x.Value[i] += int64(1 + g.r.IntN(10_000))
		}
	}
	var b bytes.Buffer
	if err := g.p.Write(&b); err != nil {
		panic("BUG: write a profile: " + err.Error())
	}
	return b.Bytes()
}

// A countingReceiver accepts and counts all pushes.
type countingReceiver struct{ count, bytes atomic.Int64 }

func (c *countingReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/taken" {
		fmt.Fprintln(w, c.count.Load(), c.bytes.Load())
		return
	}
	n, _ := io.Copy(io.Discard, r.Body)
	c.bytes.Add(n)
	c.count.Add(1)
	w.Header().Set("Content-Type", "application/proto")
}
