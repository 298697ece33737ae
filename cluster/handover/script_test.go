package handover

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/script"
)

// The scripts in testdata hand one item over between nodes. Each line has a node and an event;
// times are in seconds. A message is lost unless a line delivers it. A dash means no node or no
// state.
//
//	a due 10 b          a owns slot 10; b owned the previous one
//	a lose 10 b         b owns slot 10; a trailing "last" marks the last call
//	a put x             sets the state to x
//	a take              returns it
//	a finished          a has finished its work
//	a receive 10 x      the previous owner hands over x for slot 10
//	a copy 9 x          x is a checkpoint taken at 9
//	a expire            the wait times out, or the previous owner died
//	a answered 10 failed    the result of the new owner's first slot; or "well", "vanished"
//	a answer b          whether that result must be sent to b
//	a once              clears AtLeastOnce
//	a remove 9, a return, a close 12    the item is removed, is listed again; a stops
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

// applyEvent applies an event to c and returns the result as text.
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
