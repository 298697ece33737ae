package roster

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/script"
)

// The scripts in testdata give times in seconds since epoch. There are four ticks a second. The
// commands are:
//
//	meet a b            nodes that have served for an hour
//	hear a b            from now on these send pulses
//	ack a b             and these acknowledge
//	ready, leave        as the methods
//	fence 7.9 10        it was stopped after 7.9, and wakes at 10
//	doubt a             its lifeline broke and was refused
//	answer a dead       the result of a probe; or alive
//	learn a 2 30 50     a announces Seq 2: From 30, Until 50; - is none
//	wait 12             until 12
//	view                stage and members
func TestRosterDecidesAsScripts(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		s := &scriptRunner{t: t, Roster: newTestRoster()}
		return s.runCommand
	})
}

// A scriptRunner drives a roster and simulates its peers.
type scriptRunner struct {
	*Roster
	t       *testing.T
	now     float64
	pulsing []string
	acking  []string
}

func (s *scriptRunner) runCommand(c script.Command) string {
	words := append(c.Words, "", "", "", "")
	now := at(s.now)
	switch words[0] {
	case "meet":
		for _, name := range c.Words[1:] {
			s.Learn(now, newServingEntry(name))
		}
	case "hear":
		s.pulsing = c.Words[1:]
		s.receivePulses(now, s.pulsing...)
	case "ack":
		s.acking = c.Words[1:]
	case "ready":
		s.Ready(now)
	case "leave":
		s.Leave(now)
	case "fence":
		s.now = s.parseSeconds(words[2])
		s.Fence(at(s.now), at(s.parseSeconds(words[1])))
	case "doubt":
		s.Suspect(now, words[1], idOf(words[1]))
	case "answer":
		s.Answered(now, words[1], idOf(words[1]), words[2] == "alive")
	case "learn":
		e := newServingEntry(words[1])
		seq, _ := strconv.Atoi(words[2])
		e.Seq = uint32(seq)
		e.From = s.parseTime(words[3])
		e.Until = s.parseTime(words[4])
		s.Learn(now, e)
	case "wait":
		return s.wait(s.parseSeconds(words[1]))
	case "view":
		return fmt.Sprintf("%s; %s\n", s.Stage(), s.formatMembers())
	default:
		s.t.Fatalf("unknown command %q", words[0])
	}
	return s.formatActions()
}

// wait lets time pass.
func (s *scriptRunner) wait(until float64) (text string) {
	for s.now < until {
		s.now += 0.25
		s.receivePulses(at(s.now), s.pulsing...)
		s.receiveAcks(at(s.now), s.acking...)
		s.Tick(at(s.now))
		text += s.formatActions()
	}
	return text
}

// formatActions drains the pending actions and returns them with the current time.
func (s *scriptRunner) formatActions() string {
	if actions := s.drainActions(); actions != "" {
		return fmt.Sprintf("%g: %s\n", s.now, actions)
	}
	return ""
}

func (s *scriptRunner) parseSeconds(word string) float64 {
	f, err := strconv.ParseFloat(word, 64)
	if err != nil {
		s.t.Fatal(err)
	}
	return f
}

func (s *scriptRunner) parseTime(word string) time.Time {
	if strings.Trim(word, "-") == "" {
		return time.Time{}
	}
	return at(s.parseSeconds(word))
}
