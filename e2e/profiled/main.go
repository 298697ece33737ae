// Command profiled is a process for tests of profiles. It allocates memory and
// burns time at a steady pace, answers as net/http/pprof does, and remembers
// what it has told:
//
//	profiled host:port
//
//	GET /debug/pprof/allocs, /debug/pprof/profile?seconds=N
//	GET /told    what each profile of memory said, and the time on the CPU, in JSON
//
// Sums are exact: each of its allocations is in the profile, being so much larger
// than the rate at which the runtime takes its samples. The others mostly are
// not, which keeps the profile small and the process cheap.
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

// A Told is what one profile of memory said.
type Told struct {
	TimeNanos int64 // of the profile
	Bytes     int64 // that allocate has allocated so far
}

// State is the answer of /told.
type State struct {
	Memory   []Told
	CPUNanos int64 // that the process has used so far
}

func main() {
	runtime.MemProfileRate = 512
	p := &process{}
	go p.generateLoad()
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/allocs", p.serveAllocs)
	mux.HandleFunc("/debug/pprof/profile", httppprof.Profile)
	mux.HandleFunc("/told", p.serveState)
	panic(http.ListenAndServe(os.Args[1], mux))
}

type process struct {
	mu     sync.Mutex
	served []Told
	kept   []byte
}

// generateLoad does a little of everything until the process ends. The collector runs
// often, for a profile is as old as its last cycle.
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

// serveAllocs answers with the profile of memory and remembers what it says.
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
	p.served = append(p.served, Told{TimeNanos: parsed.TimeNanos, Bytes: sumAllocated(parsed)})
	_, _ = w.Write(b.Bytes())
}

// sumAllocated sums up what allocate has allocated.
func sumAllocated(p *profile.Profile) (sum int64) {
	for _, s := range p.Sample {
		if f := s.Location[0].Line[0].Function; f.Name == "main.allocate" {
			sum += s.Value[1] // alloc_objects, alloc_space, …
		}
	}
	return sum
}

// serveState answers with what was told.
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
