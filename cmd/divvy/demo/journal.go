package demo

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/testkit/stall"
)

// An event is an entry of the journal.
type event struct {
	at   time.Duration // since the start
	node string        // empty if the event is not about a node
	text string
}

// A journal records the events of a demo. It is safe for concurrent use.
type journal struct {
	started time.Time

	mu     sync.Mutex
	events []event
	deaths map[string]time.Time // when a node was last found dead
	stalls []stall.Stall
}

func (j *journal) addEvent(node, text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, event{time.Since(j.started), node, text})
}

// recordDeath records that the peer by declared node dead; after is the detection delay. Every peer
// reports the same death, so repeated reports are ignored for a short time.
func (j *journal) recordDeath(node, by, after string) {
	const dedupWindow = 10 * time.Second

	j.mu.Lock()
	defer j.mu.Unlock()

	if time.Since(j.deaths[node]) < dedupWindow {
		return
	}

	if j.deaths == nil {
		j.deaths = map[string]time.Time{}
	}
	j.deaths[node] = time.Now()

	text := "found dead by " + by + " after " + after + "; others serve its targets"
	j.events = append(j.events, event{time.Since(j.started), node, text})
}

// recordStall records that the machine did not run the demo for a while.
func (j *journal) recordStall(s stall.Stall) {
	text := fmt.Sprintf("this machine stalled for %.1fs: it is overloaded, or was suspended", s.Duration.Seconds())
	j.addEvent("", text)

	j.mu.Lock()
	defer j.mu.Unlock()
	j.stalls = append(j.stalls, s)
}

func (j *journal) listStalls() []stall.Stall {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.stalls)
}

// listEvents returns the events, oldest first.
func (j *journal) listEvents() []event {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.events)
}

// A logTail parses the log of one node as it is written, and copies it to a file.
type logTail struct {
	node    string
	journal *journal
	file    io.WriteCloser
	partial []byte // incomplete last line

	mu      sync.Mutex
	stage   string // of the node; empty until it logs one
	backlog bool   // the node stopped with undelivered data
	last    []string
}

// stageEvents maps the stages in a node's log to their texts in the journal.
var stageEvents = map[string]string{
	"joining":   "has announced its join time; its peers serve until then",
	"serving":   "serves its share",
	"leaving":   "has announced its leave time; serves until then",
	"left":      "no longer serves, and drains its queues",
	"fenced":    "was stopped or starved, and serves nothing until it has joined again",
	"displaced": "serves nothing: another node has its name",
}

// Write consumes part of the log. It never fails, so that a node keeps running without its log
// file.
func (l *logTail) Write(text []byte) (int, error) {
	_, _ = l.file.Write(text)

	l.partial = append(l.partial, text...)
	for {
		end := bytes.IndexByte(l.partial, '\n')
		if end < 0 {
			return len(text), nil
		}
		l.parseLine(l.partial[:end])
		l.partial = l.partial[end+1:]
	}
}

// parseLine updates the node's state and the journal from one log line.
func (l *logTail) parseLine(text []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()

	const kept = 5
	l.last = append(l.last[max(0, len(l.last)-kept+1):], string(text))

	var line struct{ Msg, Stage, Node, After string }
	if json.Unmarshal(text, &line) != nil {
		return
	}

	switch line.Msg {
	case "cluster stage":
		l.stage = line.Stage
		if text, ok := stageEvents[line.Stage]; ok {
			l.journal.addEvent(l.node, text)
		}
	case "stopped before everything was delivered; the rest stays on disk and is sent when the endpoint runs again":
		l.backlog = true
	case "a node is dead; the others scrape its targets":
		after := line.After
		if d, err := time.ParseDuration(after); err == nil {
			after = d.Round(10 * time.Millisecond).String()
		}
		l.journal.recordDeath(line.Node, l.node, after)
	}
}

// currentStage returns the stage of the node.
func (l *logTail) currentStage() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stage
}

// hasBacklog reports whether the node left undelivered data on its disk.
func (l *logTail) hasBacklog() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.backlog
}

func (l *logTail) lastLines() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.last, "\n")
}
