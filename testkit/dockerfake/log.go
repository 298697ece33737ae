package dockerfake

import (
	"encoding/binary"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Streams of a container.
const (
	Stdout = 1
	Stderr = 2
)

// maxChunkBytes is the length at which a line is split.
const maxChunkBytes = 16 << 10

// A logChunk is one message in a log: a line or a part of one.
type logChunk struct {
	stream int
	time   int64 // Unix ns
	text   string
}

// Write appends text to the log of a container, with the timestamp at in Unix nanoseconds. A
// complete line must end with a newline.
func (d *Daemon) Write(id string, stream int, at int64, text string) {
	d.applyChange(func() {
		c := d.containers[id]
		for len(strings.TrimSuffix(text, "\n")) > maxChunkBytes {
			c.log = append(c.log, logChunk{stream, at, text[:maxChunkBytes]})
			text = text[maxChunkBytes:]
		}
		c.log = append(c.log, logChunk{stream, at, text})
	})
}

// encode returns the chunk in the format of a log response.
func (c logChunk) encode(terminal bool) []byte {
	text := time.Unix(0, c.time).UTC().Format("2006-01-02T15:04:05.000000000Z07:00") + " " + c.text
	if terminal {
		return []byte(strings.Replace(text, "\n", "\r\n", 1))
	}
	head := binary.BigEndian.AppendUint32([]byte{byte(c.stream), 0, 0, 0}, uint32(len(text)))
	return append(head, text...)
}

// parseSince returns the parameter since in Unix nanoseconds. Its format is seconds with an
// optional fraction.
func parseSince(r *http.Request) int64 {
	seconds, rest, _ := strings.Cut(r.URL.Query().Get("since"), ".")
	s, _ := strconv.ParseInt(seconds, 10, 64)
	n, _ := strconv.ParseInt((rest + "000000000")[:9], 10, 64)
	return s*int64(time.Second) + n
}

// serveLogs streams the log of a container, starting at the parameter since.
func (d *Daemon) serveLogs(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	from := parseSince(r)
	follow := r.URL.Query().Get("follow") == "1"
	d.mu.Lock()
	c := d.containers[id]
	epoch := d.epoch
	runs := 0
	if c != nil {
		runs = c.runs
	}
	d.mu.Unlock()
	if c == nil {
		writeError(w, http.StatusNotFound, "No such container: "+id)
		return
	}
	for next, matched := 0, false; ; {
		_ = http.NewResponseController(w).Flush()
		d.mu.Lock()
		list := c.log[next:len(c.log):len(c.log)]
		changed := d.changed
		running := c.running && c.runs == runs && d.containers[id] == c
		aborted := d.epoch != epoch
		d.mu.Unlock()
		for _, chunk := range list {
			if chunk.time < from && (!matched || d.Before23) {
				continue
			}
			matched = true
			m := chunk.encode(c.terminal)
			if aborted && isTorn(id, epoch) {
				_, _ = w.Write(m[:len(m)/2])
				_ = http.NewResponseController(w).Flush()
				break
			}
			_, _ = w.Write(m)
		}
		next += len(list)
		switch {
		case aborted:
			panic(http.ErrAbortHandler)
		case len(list) > 0:
			continue
		case !follow || !running:
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}
