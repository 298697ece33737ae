// Package flags sets the flags of exporters that were made for one program with one
// command line, so that several of them in one process have settings of their own.
//
// Such an exporter keeps its settings in kingpin's global flags. Some are read when it is
// built, others whenever it collects. Whoever does either says which settings are to be in
// force meanwhile: see Set.Use.
//
// Invariant: a flag belongs to one Set.
// Invariant: a flag that nobody names has its default. Before anybody uses a Set, no flag
// has a value.
package flags

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/alecthomas/kingpin/v2"
)

// A Set is the flags of one exporter. Any number of goroutines may use it.
type Set struct {
	mu      sync.Mutex
	idle    *sync.Cond
	current map[string][]string // in force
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
	list     *[]string // that may be given several times; nil: it may not
	defaults []string  // its default
}

// Use puts settings into force and returns what ends that. Those who want the same ones
// go ahead together; others wait until nobody uses them.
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
		if s.users--; s.users == 0 {
			s.idle.Broadcast()
		}
	}
}

// applyLocked sets the flags that differ from those in force. A flag that want does not
// name gets its default.
func (s *Set) applyLocked(want map[string][]string) {
	for name, x := range loadFlags() {
		values, wanted := want[name]
		before, changed := s.current[name]
		if !wanted && !changed || wanted && changed && reflect.DeepEqual(values, before) {
			continue
		}
		if !wanted {
			values = x.defaults
		}
		x.setValues(name, values)
	}
	s.current = want
}

// loadFlags gives all flags of the process their defaults, once: before the first parsing
// they are empty. It reads nothing of this program's command line.
var loadFlags = sync.OnceValue(func() map[string]flag {
	if _, err := kingpin.CommandLine.Parse(nil); err != nil {
		panic(fmt.Sprintf("the exporters do not take an empty command line: %v", err))
	}
	out := map[string]flag{}
	for _, m := range kingpin.CommandLine.Model().Flags {
		x := flag{Value: m.Value, defaults: []string{m.Value.String()}}
		if getter, ok := m.Value.(kingpin.Getter); ok {
			if list, ok := getter.Get().(*[]string); ok {
				x.list, x.defaults = list, slices.Clone(*list)
			}
		}
		out[m.Name] = x
	}
	return out
})

// setValues gives a flag its values. One that may be repeated only grows, so it is emptied
// first.
func (x flag) setValues(name string, values []string) {
	if x.list != nil {
		*x.list = nil
	}
	for _, v := range values {
		if err := x.Set(v); err != nil {
			panic(fmt.Sprintf("flag %s does not take %q: %v", name, v, err))
		}
	}
}
