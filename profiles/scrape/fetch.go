package scrape

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
)

// fetchProfile requests a profile and returns the response body, which the caller must return to
// s.bodies. ctx also covers reading the body, so a slow response cannot outlast it.
func (s *poolSettings) fetchProfile(ctx context.Context, address, redactedURL string) (*responseBody, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		// The parser's own error quotes parts of the URL, passwords among them.
		return nil, fmt.Errorf("parse URL %q: it has an invalid address or scheme", redactedURL)
	}
	req.Header = http.Header{"Accept-Encoding": {"identity"}, "User-Agent": {userAgent}}
	resp, err := s.client.Do(req)
	if outer, ok := errors.AsType[*url.Error](err); ok {
		return nil, outer.Err // the URL is displayed next to the error
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return nil, newStatusError(resp)
	}
	b := s.bodies.get()
	if err := b.readAll(ctx, resp.Body, s.cfg.Limits.maxBodyBytes()); err != nil {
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

// A body larger than largeBytes needs one of maxLargeBodies permits, so a hundred targets with
// endless bodies use as much memory as a few.
const (
	largeBytes     = 1 << 20
	maxLargeBodies = 4
)

var errBodyLimit = errors.New("response is larger than allowed")

// A responseBody is a reusable buffer for the body of a response.
type responseBody struct {
	bytes     []byte
	permits   chan struct{} // semaphore for large bodies
	hasPermit bool
}

// readAll reads r to its end. It waits for a permit before it reads beyond largeBytes.
func (b *responseBody) readAll(ctx context.Context, r io.Reader, limit int64) error {
	done, err := b.readUpTo(r, min(limit, largeBytes))
	if done || err != nil {
		return err
	}
	if limit > largeBytes {
		select {
		case b.permits <- struct{}{}:
			b.hasPermit = true
		case <-ctx.Done():
			return fmt.Errorf("wait for memory for a large profile: %w", ctx.Err())
		}
		if done, err = b.readUpTo(r, limit); done || err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: %d bytes", errBodyLimit, limit)
}

// readUpTo reads until the end of r, or until there are limit bytes.
func (b *responseBody) readUpTo(r io.Reader, limit int64) (done bool, err error) {
	for int64(len(b.bytes)) < limit {
		if len(b.bytes) == cap(b.bytes) {
			b.bytes = append(b.bytes, 0)[:len(b.bytes)]
		}
		n, err := r.Read(b.bytes[len(b.bytes):cap(b.bytes)])
		b.bytes = b.bytes[:len(b.bytes)+n]
		switch {
		case errors.Is(err, io.EOF):
			return true, nil
		case err != nil:
			return false, fmt.Errorf("read profile: %w", err)
		}
	}
	return false, nil
}

// A bodyPool reuses response buffers and limits the number of large ones.
type bodyPool struct {
	free    sync.Pool
	permits chan struct{}
}

func newBodyPool() *bodyPool { return &bodyPool{permits: make(chan struct{}, maxLargeBodies)} }

func (p *bodyPool) get() *responseBody {
	if b, ok := p.free.Get().(*responseBody); ok {
		return b
	}
	return &responseBody{bytes: make([]byte, 0, 16<<10), permits: p.permits}
}

func (p *bodyPool) put(b *responseBody) {
	if b.hasPermit {
		<-b.permits
	}
	if b.hasPermit = false; cap(b.bytes) > largeBytes {
		return
	}
	b.bytes = b.bytes[:0]
	p.free.Put(b)
}
