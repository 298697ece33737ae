package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// A History is a network configuration and a sequence of steps. A step that does not apply, such as
// killing a stopped node, is ignored, so any subsequence is also a valid History.
type History struct {
	Config Config
	Nodes  int // the size of the initial, settled cluster
	Steps  []Step
}

// A Step is one event of a History.
type Step struct {
	Do   Action
	Node string        // host: start, usurp, leave, kill, vanish, pause; several, with commas: cut, mute
	For  time.Duration // wait, pause
}

// An Action is the type of a Step.
type Action string

// Actions.
const (
	Start  Action = "start"  // a node joins, or comes back after it was stopped
	Usurp  Action = "usurp"  // a process on another host takes the node's name
	Leave  Action = "leave"  // SIGTERM
	Kill   Action = "kill"   // SIGKILL; its connections are reset
	Vanish Action = "vanish" // the host disappears; connections time out
	Pause  Action = "pause"  // SIGSTOP, and SIGCONT later
	Cut    Action = "cut"    // the nodes are partitioned from all others
	Mute   Action = "mute"   // messages from the nodes to the others are lost
	Heal   Action = "heal"   // ends cuts
	Wait   Action = "wait"   // time passes
	Settle Action = "settle" // cuts end, and time passes until the cluster must have settled
)

// settleTime is how long a cluster may take to converge.
const settleTime = 40 * time.Second

// String returns the history as text that ParseHistory reads.
func (h History) String() string {
	var b strings.Builder
	c := h.Config
	fmt.Fprintf(&b, "seed %d nodes %d delay %s loss %g skew %s keys %d interval %s\n",
		c.Seed, h.Nodes, c.Delay, c.Loss, c.Skew, c.Keys, c.Interval)
	if c.FetchKeys {
		b.WriteString(fetchKeysLine + "\n")
	}

	for _, s := range h.Steps {
		b.WriteString(s.String() + "\n")
	}
	return b.String()
}

func (s Step) String() string {
	text := string(s.Do)
	if s.Node != "" {
		text += " " + s.Node
	}
	if s.For > 0 {
		text += " " + s.For.String()
	}
	return text
}

// fetchKeysLine is the text of Config.FetchKeys.
const fetchKeysLine = "fetch-keys"

var allActions = []Action{Start, Usurp, Leave, Kill, Vanish, Pause, Cut, Mute, Heal, Wait, Settle}

// ParseHistory reads the text of a History. Lines that begin with # are
// comments.
func ParseHistory(text string) (History, error) {
	var h History
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}

		var err error
		switch {
		case h.Nodes == 0:
			err = h.parseHeader(line)
		case line == fetchKeysLine:
			h.Config.FetchKeys = true
		default:
			err = h.parseStep(line)
		}
		if err != nil {
			return History{}, fmt.Errorf("read %q: %w", line, err)
		}
	}

	if h.Nodes == 0 {
		return History{}, errors.New("read history: it is empty")
	}
	return h, nil
}

// parseHeader sets Config and Nodes from the first line of a history.
func (h *History) parseHeader(line string) error {
	c := &h.Config
	var delay, skew, interval string
	_, err := fmt.Sscanf(line, "seed %d nodes %d delay %s loss %g skew %s keys %d interval %s",
		&c.Seed, &h.Nodes, &delay, &c.Loss, &skew, &c.Keys, &interval)
	if err != nil {
		return err
	}

	for d, text := range map[*time.Duration]string{&c.Delay: delay, &c.Skew: skew, &c.Interval: interval} {
		*d, err = time.ParseDuration(text)
		if err != nil {
			return err
		}
	}
	return nil
}

// parseStep appends the step of a line to Steps.
func (h *History) parseStep(line string) error {
	s := Step{}
	for i, word := range strings.Fields(line) {
		d, err := time.ParseDuration(word)
		switch {
		case i == 0:
			s.Do = Action(word)
		case err == nil:
			s.For = d
		default:
			s.Node = word
		}
	}
	if !slices.Contains(allActions, s.Do) {
		return errors.New("unknown action")
	}

	h.Steps = append(h.Steps, s)
	return nil
}

// RandomHistory returns a random history of at least the given number of steps. The cluster settles
// after every few steps.
func RandomHistory(c Config, nodes, steps int) History {
	rnd := rand.New(rand.NewPCG(c.Seed, 2))
	h := History{Config: c, Nodes: nodes}
	node := func() string { return fmt.Sprintf("node-%d", rnd.IntN(nodes+2)) }

	for len(h.Steps) < steps {
		for range 1 + rnd.IntN(3) {
			s := Step{Do: drawAction(rnd), Node: node()}
			switch s.Do {
			case Pause:
				s.For = drawPause(rnd)
			case Cut, Mute:
				for range rnd.IntN(nodes) {
					s.Node += "," + node()
				}
			}
			h.Steps = append(h.Steps, s, Step{Do: Wait, For: time.Duration(rnd.IntN(80)) * 100 * time.Millisecond})
		}
		h.Steps = append(h.Steps, Step{Do: Settle})
	}
	return h
}

// drawPause returns a random pause of up to two minutes. Most are near the thresholds at which the
// process or its peers notice a pause.
func drawPause(rnd *rand.Rand) time.Duration {
	switch rnd.IntN(4) {
	case 0:
		return time.Duration(500+rnd.IntN(1500)) * time.Millisecond
	case 1, 2:
		return time.Duration(1400+rnd.IntN(3600)) * time.Millisecond
	default:
		return time.Duration(5000+rnd.IntN(115_000)) * time.Millisecond
	}
}

// drawAction returns a random action, weighted towards the common ones.
func drawAction(rnd *rand.Rand) Action {
	list := []Action{Start, Start, Start, Leave, Leave, Leave, Kill, Kill, Vanish, Pause, Cut, Mute, Usurp}
	return list[rnd.IntN(len(list))]
}

// Shrink returns a subsequence of h that still fails, and from which no single step can be removed.
func Shrink(h History, fails func(History) bool) History {
	for at := 0; at < len(h.Steps); {
		less := h
		less.Steps = slices.Delete(slices.Clone(h.Steps), at, at+1)
		if fails(less) {
			h = less
			at = 0
			continue
		}
		at++
	}
	return h
}
