package fetch

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/base/memory"
)

// ErrBodyLimit indicates that a body reached its size limit.
var ErrBodyLimit = errors.New("body size limit exceeded")

// A Request describes one page to fetch.
type Request struct {
	Addr     string        // host:port to connect to
	Host     string        // value of the Host header
	URI      string        // path and query, escaped
	Header   string        // further header lines, each with its CRLF
	Timeout  time.Duration // sent in X-Prometheus-Scrape-Timeout-Seconds
	Deadline time.Time     // for the whole response
	Size     int           // expected body size in bytes; 0: unknown
	Limit    int64         // body size in bytes at which the response is rejected
	Type     string        // expected content type
	Since    time.Time     // older connections are not reused: the name may now resolve to another host

	TLS    *tls.Config     // nil: plain HTTP; only requests with the same pointer share connections
	Memory *memory.Account // admits a body beyond Size

	// Done receives the page or the error. It may block, but that delays other responses.
	Done func(Page, error)

	// Queued is set before Done. It is the time for which the request has waited for this process, and
	// by which Deadline has moved.
	Queued time.Duration

	isRetry bool // the first attempt reused a connection that was already closed
}

func (r *Request) postpone(waited time.Duration) {
	r.Queued += waited
	r.Deadline = r.Deadline.Add(waited)
}

// bulkyBytes is the amount of unread data that the kernel buffers per connection by default.
const bulkyBytes = 100 << 10

// isBulky reports whether the response may exceed bulkyBytes.
func (r *Request) isBulky() bool { return r.Size == 0 || r.Size > bulkyBytes }

// appendHead appends the request in wire format.
func (r *Request) appendHead(b []byte) []byte {
	b = append(append(b, "GET "...), r.URI...)
	b = append(append(b, " HTTP/1.1\r\nHost: "...), r.Host...)
	b = append(b, "\r\nX-Prometheus-Scrape-Timeout-Seconds: "...)
	b = strconv.AppendFloat(b, r.Timeout.Seconds(), 'f', -1, 64)
	b = append(append(b, "\r\n"...), r.Header...)
	return append(b, "\r\n"...)
}

// A Page is a response with status 200.
type Page struct {
	Body        []byte // as received; part of a buffer
	Encoding    Encoding
	ContentType string
	Waited      time.Duration // between its arrival and its being read
	Unusual     bool          // only net/http could parse it, and the connection was closed

	buffer
}

// A StatusError is the status of a non-200 response.
type StatusError string

// NewStatusError returns a StatusError, and adds the first line of a body in plain text, because
// exporters give the cause there.
func NewStatusError(status string, body []byte) error {
	body = bytes.TrimPrefix(body, []byte("An error has occurred while serving metrics:"))
	first, _, _ := bytes.Cut(bytes.TrimSpace(body), []byte("\n"))
	line := strings.TrimSpace(string(first))

	// An empty line is part of every status, so line[0] exists where it is read.
	if strings.Contains(status, line) || line[0] == '<' || !utf8.ValidString(line) {
		return StatusError(status)
	}
	return fmt.Errorf("%w: %.300s", StatusError(status), line)
}

// Error returns the status line's text.
func (e StatusError) Error() string { return "server returned HTTP status " + string(e) }
