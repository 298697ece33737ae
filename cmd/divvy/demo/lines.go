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

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/receive"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// lineInterval is the time between two lines of a log.
const lineInterval = 50 * time.Millisecond

// A lineTracker verifies log delivery. For each node, a writer appends numbered lines to a file,
// the node reads it, and a receiver records the lines that arrive.
//
//	writer ─► file ─► node ─► POST /loki/api/v1/push ─► Append
//
// A writer continues when its node is killed. Like Loki, the receiver ignores a repeated line with
// the same timestamp. A lineTracker is safe for concurrent use.
type lineTracker struct {
	server  *testbed.Server
	closing chan struct{} // closed to stop writeLoop
	done    sync.WaitGroup

	mu   sync.Mutex
	logs map[string]*lineLog // by node
	down bool                // the receiver rejects all requests
	err  error               // the last write error or unexpected line
}

// A lineLog tracks the written and received lines of one node.
type lineLog struct {
	file         *os.File // nil: the writer is stopped
	bytes        int64    // size of the file
	written      []int64  // write time in Unix ns, by line number
	arrived      []int64  // received timestamp, by line number; 0: not received
	firstMissing int      // all lines before this one have arrived
	doubled      int64    // lines received again with another timestamp
}

// startLineTracker starts the receiver and the write loop.
func startLineTracker() (*lineTracker, error) {
	l := &lineTracker{closing: make(chan struct{}), logs: map[string]*lineLog{}}
	receiver := receive.New(receive.Config{Next: l, MaxBytes: 64 << 20, IncomingTime: true})
	server, err := testbed.Serve("", 0, receiver)
	if err != nil {
		return nil, err
	}

	l.server = server
	l.done.Go(l.writeLoop)
	return l, nil
}

// pushURL returns the URL of the receiver.
func (l *lineTracker) pushURL() string { return "http://" + l.server.Addr() + receive.PathPush }

// startWriter starts writing lines to path for a node, unless its writer is already running.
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

	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("write a log for %s: %w", node, err)
	}
	log.file = file
	return nil
}

// writeLoop adds a line to each log every lineInterval.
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
		size, err := fmt.Fprintf(log.file, "time=%s level=info msg=\"order shipped\" order=%d\n",
			now.UTC().Format(time.RFC3339Nano), n)
		log.bytes += int64(size)
		if err != nil {
			l.err = fmt.Errorf("write the log of %s: %w", node, err)
			log.closeFile()
			continue
		}

		log.written = append(log.written, now.UnixNano())
		log.arrived = append(log.arrived, 0)
	}
}

func (l *lineTracker) stopWriter(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.logs[node].closeFile()
}

func (l *lineTracker) stopWriters() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, log := range l.logs {
		log.closeFile()
	}
}

func (l *lineLog) closeFile() {
	if l.file != nil {
		_ = l.file.Close() // writes are unbuffered
		l.file = nil
	}
}

// close stops the writers and the receiver.
func (l *lineTracker) close() {
	close(l.closing)
	l.done.Wait()
	l.stopWriters()

	// The demo is over, so an error does not matter.
	_ = l.server.Close()
}

// setDown sets whether the receiver rejects all requests.
func (l *lineTracker) setDown(down bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = down
}

// errDown is returned while the receiver is down.
var errDown = errors.New(http.StatusText(http.StatusServiceUnavailable))

// Append records received lines. It implements logs.Sink.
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
		case err != nil || log == nil || n < 0 || n >= len(log.arrived):
			l.err = fmt.Errorf("received a line that was never written: %s %s", list[i].Stream.Labels, list[i].Line)
		case log.arrived[n] == 0:
			log.arrived[n] = list[i].Time
		case log.arrived[n] != list[i].Time:
			log.doubled++
		}
	}
	return nil
}

// A lineCount counts the written lines by their state.
type lineCount struct {
	written int64
	waiting int64 // in flight or on a node's disk
	gone    int64 // on the disk of a node that does not run
	lost    int64 // neither received nor waiting
	doubled int64
	err     error // if not nil, the counts are unreliable
}

// A readerState describes a node that reads a log.
type readerState struct {
	gone bool      // it does not run
	due  time.Time // lines written before this time must have arrived
}

// countLines classifies all written lines. Nodes that are not in readers must have delivered all
// their lines.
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
