package handover

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/script"
)

// Nodes hand one thing over as the texts in testdata say. A line is a node and what
// it is told; times are seconds. What one node says another is told by a line of its
// own, or it is lost. A dash stands for no node and for no state.
//
//	a due 10 b          a slot has come that is a's; b had the one before
//	a lose 10 b         one that is b's; "last" after it: the last that is told
//	a put x             x is what there is to go on with
//	a take              returns it
//	a finished          what a had begun is done
//	a receive 10 x      the former owner leaves x for the slot 10
//	a copy 9 x          x is how it was at 9
//	a expire            it takes too long, or the former owner died
//	a answered 10 failed    what the new owner says of its first slot; or well, vanished
//	a answer b          whether b is to be told how that slot went
//	a once              from now on, what others went on from is worth nothing to a
//	a remove 9, a return, a close 12    the thing is not on a's list, is on it again; a ends
func TestHandoverScripts(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		nodes := map[string]*Custody[string]{}
		return func(c script.Command) string {
			name := c.Words[0]
			if nodes[name] == nil {
				nodes[name] = &Custody[string]{AtLeastOnce: true}
			}
			result := applyEvent(t, nodes[name], c.Words[1], append(c.Words[2:], "", "", ""))
			return fmt.Sprintf("%s: %s; %s\n", name, result, nodes[name].Stage())
		}
	})
}

// applyEvent tells c what happened, and returns what it wants.
func applyEvent(t *testing.T, c *Custody[string], event string, args []string) string {
	for i := range args {
		args[i] = strings.Trim(args[i], "-")
	}
	switch event {
	case "due":
		return formatStep(c.Due(parseTime(t, args[0]), args[1]))
	case "lose":
		return formatStep(c.Lose(parseTime(t, args[0]), args[1], args[2] == "last"))
	case "put":
		return fmt.Sprint(c.Put(c.Term(), args[0]))
	case "take":
		state, ok := c.Take(c.Term())
		return fmt.Sprintf("%q, %t", state, ok)
	case "finished":
		return formatStep(c.Finished())
	case "receive":
		return formatStep(c.Receive(parseTime(t, args[0]), args[1]))
	case "once":
		c.AtLeastOnce = false
		return "so be it"
	case "copy":
		c.Copy(parseTime(t, args[0]), args[1])
		return "kept"
	case "expire":
		return formatStep(c.Expire())
	case "answered":
		kinds := map[string]Kind{"well": Answered, "failed": Failed, "vanished": Vanished}
		return formatStep(c.Answered(parseTime(t, args[0]), kinds[args[1]]))
	case "answer":
		return fmt.Sprint(c.Answer(args[0]))
	case "remove":
		c.Remove(parseTime(t, args[0]))
		return "gone"
	case "return":
		c.Return()
		return "back"
	case "close":
		return formatStep(c.Close(parseTime(t, args[0])))
	}
	t.Fatalf("unknown event %q", event)
	return ""
}

func parseTime(t *testing.T, text string) time.Time {
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return time.Unix(seconds, 0)
}

func formatStep(s Step[string]) string {
	text := s.Do.String()
	if s.Peer != "" {
		text += " " + s.Peer
	}
	if s.State != "" {
		text += fmt.Sprintf(" %q", s.State)
	}
	if !s.At.IsZero() {
		text += fmt.Sprintf(", as of %d", s.At.Unix())
	}
	return text
}
