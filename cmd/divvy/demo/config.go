package demo

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxNodes bounds the processes of a demo; ten fit on a laptop.
const maxNodes = 10

// Config configures a demo. All fields except Duration and Script are required.
type Config struct {
	Divvy    string // path of the executable for the nodes
	Nodes    int    // initial number
	Targets  int
	Series   int           // per target
	Interval time.Duration // between two scrapes of a target
	Duration time.Duration // 0: no limit
	Script   Script        // scheduled actions
}

// Validate returns all errors in c, joined. They name the flags.
func (c *Config) Validate() error {
	var errs []error
	rejectIf := func(wrong bool, text string) {
		if wrong {
			errs = append(errs, errors.New(text))
		}
	}

	rejectIf(c.Nodes < 1 || c.Nodes > maxNodes, fmt.Sprintf("--nodes %d is not between 1 and %d", c.Nodes, maxNodes))
	rejectIf(c.Targets < 1, "--targets: the demo needs at least one target")
	rejectIf(c.Series < 1, "--series: a target needs at least one series")
	rejectIf(c.Interval < 500*time.Millisecond, fmt.Sprintf("--interval %s is shorter than 500ms", c.Interval))
	rejectIf(c.Duration < 0, fmt.Sprintf("--duration %s is negative", c.Duration))
	return errors.Join(errs...)
}

// An Action is a change to the cluster or the receiver.
type Action string

// The actions. The first letter of each is its keyboard shortcut.
const (
	Add      Action = "add"      // a node is added, or a killed one started again
	Stop     Action = "stop"     // the youngest node is stopped gracefully
	Kill     Action = "kill"     // the oldest node is killed
	Receiver Action = "receiver" // the receiver is taken down, or brought back
)

var actions = [...]Action{Add, Stop, Kill, Receiver}

// A Step is an action and its time since the start.
type Step struct {
	At time.Duration
	Do Action
}

// A Script is a list of steps, ordered by time. As a flag it is "5s:add,12s:stop,20s:kill".
type Script []Step

// String returns s as the flag spells it.
func (s *Script) String() string {
	var items []string
	for _, step := range *s {
		items = append(items, fmt.Sprintf("%s:%s", step.At, step.Do))
	}
	return strings.Join(items, ",")
}

// Type names the kind of value in the help text.
func (s *Script) Type() string { return "script" }

// Set parses a list of steps, which may be in any order.
func (s *Script) Set(text string) error {
	var steps Script
	for item := range strings.SplitSeq(text, ",") {
		at, do, ok := strings.Cut(strings.TrimSpace(item), ":")
		if !ok {
			return fmt.Errorf("%q is not TIME:ACTION, such as 5s:add", item)
		}

		after, err := time.ParseDuration(at)
		if err != nil || after < 0 {
			return fmt.Errorf("%q is not a time after the start, such as 5s", at)
		}
		if !slices.Contains(actions[:], Action(do)) {
			return fmt.Errorf("%q is none of %s, %s, %s, %s", do, Add, Stop, Kill, Receiver)
		}

		steps = append(steps, Step{after, Action(do)})
	}

	slices.SortStableFunc(steps, func(a, b Step) int { return int(a.At - b.At) })
	*s = steps
	return nil
}
