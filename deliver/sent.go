package deliver

import (
	"strconv"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

const (
	// sentFile in the queue's directory has a write time, in decimal Unix ms. No later record has been sent.
	sentFile = "sent.v1"

	// sentLead is how far the file may be ahead. It saves a write for each request.
	sentLead = 5 * time.Second
)

// A sentMark tells the records that the receiver may have from those that were never sent. Only the first
// are rejected without a loss. Its times are write times in Unix ms. It is safe for concurrent use.
type sentMark struct {
	fs   vfs.FS
	path string // empty: it is not saved

	mu       sync.Mutex
	sent     int64 // the latest record in any request
	repeated int64 // the latest record of an earlier process, queue or dispatcher in any request
	saved    int64
}

// load reads the file. Without one, as after an older version, a backlog may have been sent completely.
func (m *sentMark) load(fs vfs.FS, path string, hasBacklog bool) {
	m.fs = fs
	m.path = path
	if !hasBacklog {
		m.save(0)
		return
	}

	text, _ := atomicfile.Read(fs, path) // the result is then not a number
	written, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		written = time.Now().UnixMilli()
	}
	m.recordRepeat(written)
}

// save replaces the file. After a failure, the next process may count duplicates as lost.
func (m *sentMark) save(written int64) {
	m.saved = written
	if m.path != "" {
		_ = atomicfile.WriteUnsynced(m.fs, m.path, strconv.AppendInt(nil, written, 10))
	}
}

// recordRequest must be called before the records up to a write time are sent.
func (m *sentMark) recordRequest(written int64) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.sent = max(m.sent, written)
	if written > m.saved {
		m.save(written + sentLead.Milliseconds())
	}
}

// trim removes the lead from the file, because no further record may be sent for a long time.
func (m *sentMark) trim() {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.saved > m.sent {
		m.save(m.sent)
	}
}

// recordRepeat records that the receiver may have the records up to a write time.
func (m *sentMark) recordRepeat(written int64) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.sent = max(m.sent, written)
	m.repeated = max(m.repeated, written)
	if written > m.saved {
		m.save(written)
	}
}

func (m *sentMark) read() (sent, repeated int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sent, m.repeated
}

// SentUpTo returns a write time, in Unix ms, after which no record has been sent.
func (e *Endpoint) SentUpTo() int64 {
	sent, _ := e.client.sent.read()
	return sent
}

// InheritSent passes SentUpTo of another queue to an open endpoint that has Config.Resent.
func (e *Endpoint) InheritSent(written int64) { e.client.sent.recordRepeat(written) }
