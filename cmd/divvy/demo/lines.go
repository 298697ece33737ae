package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/testbed"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/receive"
)

// lineInterval is the time between two lines of a log.
const lineInterval = 50 * time.Millisecond

// Lines are the logs of the nodes: a program beside each node writes numbered lines to a
// file, divvy reads it, and a receiver notes what arrives.
//
//	program ─► file ─► node ─► POST /loki/api/v1/push ─► Append
//
// The program goes on when its node is killed. Like Loki, the receiver stores a line that
// comes again with the same time once. Any number of goroutines may use it.
type lineTracker struct {
	server  *testbed.Server
	closing chan struct{} // closed when nothing more is written
	done    sync.WaitGroup

	mu   sync.Mutex
	logs map[string]*lineLog // by node
	down bool                // the receiver refuses everything
	err  error               // why a log cannot be written, or the last line that nobody has written
}

// A lineLog is what the program beside one node has written, and what has arrived of it.
type lineLog struct {
	file         *os.File // nil: the program has ended
	bytes        int64    // of it
	written      []int64  // when, Unix ns, by number
	arrived      []int64  // time that a line arrived with, by number; 0: it has not arrived
	firstMissing int      // lines from the first on that have all arrived
	doubled      int64    // that arrived with several times
}

// startLineTracker starts the receiver.
func startLineTracker() (*lineTracker, error) {
	l := &lineTracker{closing: make(chan struct{}), logs: map[string]*lineLog{}}
	var err error
	l.server, err = testbed.Serve("", 0, receive.New(receive.Config{Next: l, MaxBytes: 64 << 20, IncomingTime: true}))
	if err != nil {
		return nil, err
	}
	l.done.Go(l.writeLoop)
	return l, nil
}

// pushURL returns where the receiver takes lines.
func (l *lineTracker) pushURL() string { return "http://" + l.server.Addr() + receive.PathPush }

// startWriter starts the program beside a node, which writes to path, unless it runs.
func (l *lineTracker) startWriter(node, path string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	log := l.logs[node]
	if log == nil {
		log = &lineLog{}
		l.logs[node] = log
	}
	if log.file != nil {
		return nil
	}
	var err error
	if log.file, err = os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err != nil {
		log.file = nil
		return fmt.Errorf("write a log for %s: %w", node, err)
	}
	return nil
}

// writeLoop adds a line to each log from time to time.
func (l *lineTracker) writeLoop() {
	ticker := time.NewTicker(lineInterval)
	defer ticker.Stop()
	for {
		select {
		case <-l.closing:
			return
		case now := <-ticker.C:
			l.writeOnce(now)
		}
	}
}

// writeOnce adds a line to each log.
func (l *lineTracker) writeOnce(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for node, log := range l.logs {
		if log.file == nil {
			continue
		}
		n := len(log.written)
		size, err := fmt.Fprintf(log.file, "time=%s level=info msg=\"order shipped\" order=%d\n", now.UTC().Format(time.RFC3339Nano), n)
		if log.bytes += int64(size); err != nil {
			l.err = fmt.Errorf("write the log of %s: %w", node, err)
			log.closeFile()
			continue
		}
		log.written, log.arrived = append(log.written, now.UnixNano()), append(log.arrived, 0)
	}
}

// stopWriter ends the program beside a node.
func (l *lineTracker) stopWriter(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.logs[node].closeFile()
}

// stopWriters ends the programs beside all nodes.
func (l *lineTracker) stopWriters() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, log := range l.logs {
		log.closeFile()
	}
}

// closeFile ends the program.
func (l *lineLog) closeFile() {
	if l.file != nil {
		_ = l.file.Close() // what was written is there
		l.file = nil
	}
}

// close ends the programs and the receiver.
func (l *lineTracker) close() {
	close(l.closing)
	l.done.Wait()
	l.stopWriters()
	// Nobody needs it any more.
	_ = l.server.Close()
}

// setDown makes the receiver refuse everything, or take it again.
func (l *lineTracker) setDown(down bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = down
}

// errDown is why a receiver that is down takes nothing.
var errDown = errors.New(http.StatusText(http.StatusServiceUnavailable))

// Append notes lines that have arrived: see logs.Sink.
func (l *lineTracker) Append(_ context.Context, list []logs.Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return errDown
	}
	for i := range list {
		_, number, _ := strings.Cut(string(list[i].Line), " order=")
		n, err := strconv.Atoi(number)
		log := l.logs[list[i].Stream.Labels.Get("node")]
		switch {
		case err != nil || log == nil || n >= len(log.arrived):
			l.err = fmt.Errorf("a line arrived that nobody has written: %s %s", list[i].Stream.Labels, list[i].Line)
		case log.arrived[n] == 0:
			log.arrived[n] = list[i].Time
		case log.arrived[n] != list[i].Time:
			log.doubled++
		}
	}
	return nil
}

// lineCount is where the lines are that were written.
type lineCount struct {
	written int64
	waiting int64 // on their way or on a node's disk
	gone    int64 // on the disk of a node that does not run
	lost    int64 // nowhere
	doubled int64
	err     error // why these figures say nothing
}

// A readerState is what is known of a node that reads a log.
type readerState struct {
	gone bool      // it does not run
	due  time.Time // what was written before that must have arrived
}

// countLines returns where the lines are. Nodes that are not among readers have delivered all.
func (l *lineTracker) countLines(readers map[string]readerState) (c lineCount) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.err = l.err
	for node, log := range l.logs {
		c.written += int64(len(log.written))
		c.doubled += log.doubled
		for log.firstMissing < len(log.arrived) && log.arrived[log.firstMissing] != 0 {
			log.firstMissing++
		}
		r, reads := readers[node]
		for n := log.firstMissing; n < len(log.arrived); n++ {
			switch {
			case log.arrived[n] != 0:
			case r.gone:
				c.gone++
			case reads && log.written[n] >= r.due.UnixNano():
				c.waiting++
			default:
				c.lost++
			}
		}
	}
	return c
}

// writtenBytes returns how many bytes were written for a node.
func (l *lineTracker) writtenBytes(node string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.logs[node].bytes
}
