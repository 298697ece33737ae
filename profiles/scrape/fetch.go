package scrape

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/base/memory"
)

// fetchProfile requests a profile and returns the response body, which the caller must return to
// j.set.bodies. ctx also covers reading the body, so a slow response cannot outlast it.
func (j *job) fetchProfile(ctx context.Context, address string) (*responseBody, error) {
	s := j.set
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		// The parser's own error quotes parts of the URL, passwords among them.
		return nil, fmt.Errorf("parse URL %q: it has an invalid address or scheme", j.req.redactedURL)
	}
	req.Header = http.Header{"Accept-Encoding": {"identity"}, "User-Agent": {userAgent}}
	req.Host = cmp.Or(s.cfg.Host, req.Host)

	resp, err := s.client.Do(req)
	if outer, ok := errors.AsType[*url.Error](err); ok {
		return nil, http1.ExplainAlert(outer.Err) // the URL is displayed next to the error
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return nil, newStatusError(resp)
	}

	if err := j.watch.Begin(ctx); err != nil {
		return nil, err
	}

	b := s.bodies.get(s.cfg.Memory)
	if err := b.readAll(resp.Body, s.cfg.Limits.maxBodyBytes()); err != nil {
		s.bodies.put(b)
		return nil, err
	}
	return b, nil
}

// newStatusError returns the error for an unsuccessful response. It includes the first line of the
// body, where targets give the reason, such as another profile in progress.
func newStatusError(resp *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	line, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	if len(line) > 120 || strings.HasPrefix(line, "<") || strings.HasPrefix(line, strconv.Itoa(resp.StatusCode)) {
		line = ""
	}
	if line != "" {
		line = ": " + line
	}
	return fmt.Errorf("server returned HTTP status %s%s", resp.Status, line)
}

// largeBytes is the size above which a body needs memory of the budget, and its buffer is not reused.
const largeBytes = 1 << 20

// initialBytes is the size of a new buffer.
const initialBytes = 16 << 10

var errBodyLimit = errors.New("response is larger than allowed")

// A responseBody is a reusable buffer for the body of a response.
type responseBody struct {
	bytes    []byte
	reserved memory.Reservation
}

// readAll reads r to its end.
func (b *responseBody) readAll(r io.Reader, limit int64) error {
	for int64(len(b.bytes)) < limit {
		if err := b.ensureRoom(); err != nil {
			return err
		}

		n, err := r.Read(b.bytes[len(b.bytes):cap(b.bytes)])
		b.bytes = b.bytes[:len(b.bytes)+n]
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("read profile: %w", err)
		}
	}
	return fmt.Errorf("%w: %d bytes", errBodyLimit, limit)
}

// ensureRoom doubles a full buffer.
func (b *responseBody) ensureRoom() error {
	size := len(b.bytes)
	if size < cap(b.bytes) {
		return nil
	}

	if size >= largeBytes {
		if err := b.reserved.Grow(size); err != nil {
			return fmt.Errorf("read profile: %w", err)
		}
	}
	b.bytes = append(make([]byte, 0, 2*size), b.bytes...)
	return nil
}

// A bodyPool reuses response buffers.
type bodyPool struct{ free sync.Pool }

func (p *bodyPool) get(account *memory.Account) *responseBody {
	b, ok := p.free.Get().(*responseBody)
	if !ok {
		b = &responseBody{bytes: make([]byte, 0, initialBytes)}
	}
	b.reserved = account.ReserveForScrape()
	return b
}

func (p *bodyPool) put(b *responseBody) {
	b.reserved.Release()
	if cap(b.bytes) <= largeBytes {
		b.bytes = b.bytes[:0]
		p.free.Put(b)
	}
}
