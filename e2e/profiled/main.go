// Command profiled is a target for tests of profiling. It allocates memory and uses CPU time at a
// steady rate, serves profiles as net/http/pprof does, and records their totals:
//
//	profiled host:port
//
//	GET /debug/pprof/allocs, /debug/pprof/profile?seconds=N
//	GET /state   the total of each served memory profile, and the CPU time, as JSON
//
// The totals are exact: the deliberate allocations are so much larger than the runtime's sampling
// rate that all of them are sampled. Most other allocations are not, which keeps the profile small
// and the process cheap.
package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	httppprof "net/http/pprof"
	"os"
	"runtime"
	"runtime/pprof"
	"sync"
	"syscall"
	"time"

	"github.com/google/pprof/profile"
)

// A MemoryTotal is the total of one served memory profile.
type MemoryTotal struct {
	TimeNanos int64 // of the profile
	Bytes     int64 // that allocate has allocated so far
}

// State is the response of /state.
type State struct {
	Memory   []MemoryTotal
	CPUNanos int64 // that the process has used so far
}

func main() {
	runtime.MemProfileRate = 512
	p := &process{}
	go p.generateLoad()
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/allocs", p.serveAllocs)
	mux.HandleFunc("/debug/pprof/profile", httppprof.Profile)
	mux.HandleFunc("/state", p.serveState)
	panic(http.ListenAndServe(os.Args[1], mux))
}

type process struct {
	mu     sync.Mutex
	served []MemoryTotal
	kept   []byte
}

// generateLoad allocates memory and uses CPU time until the process exits. It collects garbage
// often, because a memory profile reflects the last collection.
func (p *process) generateLoad() {
	for round := 0; ; round++ {
		for range 4 {
			p.kept = allocate(16 << 10 * (1 + round%7))
		}
		burnCPU(time.Millisecond)
		if round%10 == 0 {
			runtime.GC()
		}
		time.Sleep(100 * time.Millisecond)
	}
}

//go:noinline
func allocate(n int) []byte { return make([]byte, n) }

//go:noinline
func burnCPU(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
	}
}

// serveAllocs serves the memory profile and records its total.
func (p *process) serveAllocs(w http.ResponseWriter, _ *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var b bytes.Buffer
	if err := pprof.Lookup("allocs").WriteTo(&b, 0); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	parsed, err := profile.ParseData(b.Bytes())
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	p.served = append(p.served, MemoryTotal{TimeNanos: parsed.TimeNanos, Bytes: sumAllocated(parsed)})
	_, _ = w.Write(b.Bytes())
}

// sumAllocated returns the bytes that p attributes to allocate.
func sumAllocated(p *profile.Profile) (sum int64) {
	for _, s := range p.Sample {
		if f := s.Location[0].Line[0].Function; f.Name == "main.allocate" {
			sum += s.Value[1] // alloc_objects, alloc_space, …
		}
	}
	return sum
}

// serveState responds with the State.
func (p *process) serveState(w http.ResponseWriter, _ *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var use syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(State{Memory: p.served, CPUNanos: use.Utime.Nano() + use.Stime.Nano()})
}
