// Package globalflags sets the process-wide flags of third-party exporters, so that several instances in
// one process can have different settings.
//
// Such an exporter keeps its settings in kingpin's global flags. It reads some when it is created
// and others whenever it collects. Callers must hold their settings with Set.Use during both.
//
// Invariant: a flag belongs to one Set.
//
// Invariant: a flag that the current settings omit has its default. No flag has a value before the
// first use of a Set.
package globalflags

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/alecthomas/kingpin/v2"
)

// A Set holds the flags of one exporter. It is safe for concurrent use.
type Set struct {
	mu      sync.Mutex
	idle    *sync.Cond
	current map[string][]string // the settings in effect
	users   int
}

// New returns a Set.
func New() *Set {
	s := new(Set)
	s.idle = sync.NewCond(&s.mu)
	return s
}

// A flag is one setting, which is changed in place.
type flag struct {
	kingpin.Value
	list     *[]string // the values of a repeatable flag; nil for other flags
	defaults []string
}

// Use applies the settings and keeps them in effect until done is called. Callers with equal
// settings proceed concurrently; the others wait until the Set is idle.
func (s *Set) Use(want map[string][]string) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.users > 0 && !reflect.DeepEqual(s.current, want) {
		s.idle.Wait()
	}
	s.applyLocked(want)
	s.users++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		s.users--
		if s.users == 0 {
			s.idle.Broadcast()
		}
	}
}

// applyLocked sets the flags that differ from the current settings. A flag that want omits gets its
// default. The caller must hold mu.
func (s *Set) applyLocked(want map[string][]string) {
	for name, x := range loadFlags() {
		values, wanted := want[name]
		before, changed := s.current[name]
		staysDefault := !wanted && !changed
		staysChanged := wanted && changed && reflect.DeepEqual(values, before)
		if staysDefault || staysChanged {
			continue
		}

		if !wanted {
			values = x.defaults
		}
		x.setValues(name, values)
	}
	s.current = want
}

// loadFlags returns all flags of the process by name. The first call sets their defaults, because
// flags are empty until they are parsed. It does not read the program's command line.
var loadFlags = sync.OnceValue(func() map[string]flag {
	if _, err := kingpin.CommandLine.Parse(nil); err != nil {
		panic(fmt.Sprintf("the exporters reject an empty command line: %v", err))
	}
	out := map[string]flag{}
	for _, m := range kingpin.CommandLine.Model().Flags {
		x := flag{Value: m.Value, defaults: []string{m.Value.String()}}
		if getter, ok := m.Value.(kingpin.Getter); ok {
			if list, ok := getter.Get().(*[]string); ok {
				x.list = list
				x.defaults = slices.Clone(*list)
			}
		}
		out[m.Name] = x
	}
	return out
})

// setValues sets the values of a flag. A repeatable flag appends values, so it is cleared first.
func (f flag) setValues(name string, values []string) {
	if f.list != nil {
		*f.list = nil
	}
	for _, v := range values {
		if err := f.Set(v); err != nil {
			panic(fmt.Sprintf("flag %s rejects %q: %v", name, v, err))
		}
	}
}
