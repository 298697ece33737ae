package scrape

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
)

// fetchPage requests the target's page with net/http. ctx bounds the whole response, including a
// slow body. The caller must discard the page after use.
func (s *settings) fetchPage(ctx context.Context, j *job) (fetch.Page, error) {
	id := j.id
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, id.url, http.NoBody)
	if err != nil {
		// The parser's own error quotes parts of the URL, passwords among them.
		return fetch.Page{}, fmt.Errorf("parse URL %q: it has an invalid address or scheme", id.Shown)
	}

	req.Header = http.Header{
		"Accept":                              s.accept,
		"Accept-Encoding":                     s.acceptEncoding,
		"User-Agent":                          {userAgent},
		"X-Prometheus-Scrape-Timeout-Seconds": {strconv.FormatFloat(id.Timeout.Seconds(), 'f', -1, 64)},
	}
	req.Host = cmp.Or(s.cfg.Host, req.Host)
	req.Close = j.renew // the next request then reconnects and resolves the name again

	client := s.client
	if id.EnforcesNamespace {
		client = restrictToHost(client)
	}

	resp, err := client.Do(req)
	if err != nil {
		return fetch.Page{}, http1.ExplainAlert(err)
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		// Reading a short response to its end keeps the connection reusable.
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
		return fetch.Page{}, fetch.NewStatusError(resp.Status, body)
	}

	if err := j.watch.Begin(ctx); err != nil {
		return fetch.Page{}, err
	}

	bounds := &fetch.Request{Size: j.size, Limit: s.cfg.Limits.MaxBody(), Memory: s.cfg.Memory}
	pg, err := s.pagePool.ReadPage(ctx, resp.Body, resp.ContentLength, bounds)
	pg.Encoding = fetch.EncodingOf(resp.Header.Get("Content-Encoding"))
	pg.ContentType = resp.Header.Get("Content-Type")
	return pg, err
}
