package demo

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
)

// An event is something that happened to a node.
type event struct {
	at   time.Duration // since the start
	node string        // empty: to the receiver, or to nobody
	text string
}

// A journal keeps what happened. Any number of goroutines may use it.
type journal struct {
	started time.Time

	mu     sync.Mutex
	events []event
	deaths map[string]time.Time // when a node was last found dead
}

// addEvent adds an event.
func (j *journal) addEvent(node, text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, event{time.Since(j.started), node, text})
}

// recordDeath notes that by has found node dead so long after its last sign of life,
// unless another one has just said so: everybody finds out, and it is the same
// death.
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

// listEvents returns the events, oldest first.
func (j *journal) listEvents() []event {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.events)
}

// A logTail reads the log of one node while it is written, and keeps it.
type logTail struct {
	node    string
	journal *journal
	file    io.WriteCloser
	partial []byte // a line that has not ended

	mu      sync.Mutex
	stage   string // of the node; empty: it has not said yet
	backlog bool   // it has stopped before everything was delivered
	last    []string
}

// Stages of a node that are told in the journal, in the words of its log.
var stageEvents = map[string]string{
	"joining":   "has told the others when it begins; they serve until then",
	"serving":   "serves its share",
	"leaving":   "has told the others when they take over; serves until then",
	"left":      "serves no more, and delivers what it has",
	"fenced":    "was stopped or starved, and serves nothing until it has joined again",
	"displaced": "serves nothing: another node has its name",
}

// Write takes part of the log. It never fails: a node goes on without a log.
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

// parseLine takes one line.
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

// hasBacklog reports whether something that was not delivered is on the node's disk.
func (l *logTail) hasBacklog() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.backlog
}

// lastLines returns the last lines.
func (l *logTail) lastLines() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.last, "\n")
}
