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

	"github.com/divvy-collector/divvy/internal/memory"
)

// ErrBodyLimit says that a body reached its limit.
var ErrBodyLimit = errors.New("body size limit exceeded")

// A Request asks for one page.
type Request struct {
	Addr     string        // host:port to connect to
	Host     string        // as the header has it
	URI      string        // path and query, escaped
	Header   string        // further header lines, each with its CRLF
	Timeout  time.Duration // that the target is told
	Deadline time.Time     // for the whole answer
	Size     int           // bytes that are expected, 0: unknown
	Limit    int64         // bytes at which a body is refused
	Type     string        // content type that is expected
	Since    time.Time     // connections that were made before are not used: the name may mean another host now

	TLS    *tls.Config     // nil: plain HTTP; only requests with the same pointer share connections
	Memory *memory.Account // admits a body beyond Size

	// Done is given the page, or the reason why there is none. It may take its
	// time, as long as the answers of others can wait.
	Done func(Page, error)

	isRetry bool // it was written to a used connection that turned out dead
}

// bulkyBytes is what the kernel takes for a connection before anybody reads it, if
// it was not told otherwise.
const bulkyBytes = 100 << 10

// isBulky reports whether the answer may have more than that.
func (r *Request) isBulky() bool { return r.Size == 0 || r.Size > bulkyBytes }

// appendHead appends the request as it is sent.
func (r *Request) appendHead(b []byte) []byte {
	b = append(append(b, "GET "...), r.URI...)
	b = append(append(b, " HTTP/1.1\r\nHost: "...), r.Host...)
	b = append(b, "\r\nX-Prometheus-Scrape-Timeout-Seconds: "...)
	b = strconv.AppendFloat(b, r.Timeout.Seconds(), 'f', -1, 64)
	b = append(append(b, "\r\n"...), r.Header...)
	return append(b, "\r\n"...)
}

// A Page is what a target answered with status 200.
type Page struct {
	Body        []byte // as it came; part of a buffer
	Encoding    Encoding
	ContentType string
	Waited      time.Duration // between its arrival and its being read
	Unusual     bool          // only net/http could parse it, and the connection was closed

	buffer
}

// A StatusError is an answer with another status than 200.
type StatusError string

// NewStatusError returns a StatusError, and adds the first line of a body in plain text, because
// exporters give the cause there.
func NewStatusError(status string, body []byte) error {
	first, _, _ := bytes.Cut(bytes.TrimSpace(bytes.TrimPrefix(body, []byte("An error has occurred while serving metrics:"))), []byte("\n"))
	line := strings.TrimSpace(string(first))
	if strings.Contains(status, line) || line[0] == '<' || !utf8.ValidString(line) {
		return StatusError(status)
	}
	return fmt.Errorf("%w: %.300s", StatusError(status), line)
}

// Error returns the status line's text.
func (e StatusError) Error() string { return "server returned HTTP status " + string(e) }
