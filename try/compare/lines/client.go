package lines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

const (
	// maxPageLines is the default of Loki's max_entries_limit_per_query.
	maxPageLines     = 5000
	maxResponseBytes = 6 << 20
	// maxMatcherBytes keeps a query within the 8 KiB that proxies allow for a URL.
	maxMatcherBytes = 1500
)

var (
	errTooLarge = errors.New("the response is too large")
	errFormat   = errors.New("the response has an unknown format")
)

type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %.200s", e.code, e.body) }

// A client reads from Loki or VictoriaLogs.
type client struct {
	options        compare.Options
	isVictoriaLogs bool
	pageLines      int
}

// A query requests the oldest lines of a span.
type query struct {
	tenant  string
	streams selector.Selector
	span    span
	text    string // if set, only lines that resemble it are needed
}

// Probe checks that the URL is the query API of Loki or VictoriaLogs.
func Probe(ctx context.Context, o compare.Options) error {
	_, err := detectReceiver(ctx, o, "")

	// The tenants are not known before the trial, so Loki's demand for one is a success.
	status, ok := errors.AsType[*statusError](err)
	if ok && strings.Contains(status.body, "no org id") {
		return nil
	}
	return err
}

func detectReceiver(ctx context.Context, o compare.Options, tenant string) (*client, error) {
	now := time.Now().UnixNano()
	var failures []error
	for _, isVictoriaLogs := range []bool{false, true} {
		c := &client{options: o, isVictoriaLogs: isVictoriaLogs, pageLines: maxPageLines}
		_, err := c.listJobs(ctx, tenant, span{now - margin, now})
		if err == nil {
			return c, nil
		}
		if failure, ok := errors.AsType[*url.Error](err); ok {
			return nil, fmt.Errorf("query %s: %w; check --logs-url", o.URL.Redacted(), failure.Err)
		}
		failures = append(failures, err)
	}

	for _, err := range failures {
		status, ok := errors.AsType[*statusError](err)
		if ok && (status.code == http.StatusUnauthorized || status.code == http.StatusForbidden) {
			return nil, fmt.Errorf("query %s: %w; use credentials that may read logs", o.URL.Redacted(), err)
		}
	}
	return nil, fmt.Errorf("query %s as Loki (%w) and as VictoriaLogs (%w): "+
		"set --logs-url to the part of the URL before /loki/api/v1 or /select/logsql",
		o.URL.Redacted(), failures[0], failures[1])
}

func (c *client) listJobs(ctx context.Context, tenant string, s span) ([]string, error) {
	if c.isVictoriaLogs {
		return c.listVictoriaJobs(ctx, tenant, s)
	}
	return c.listLokiJobs(ctx, tenant, s)
}

// readLines visits the lines of q in at most maxPages pages, and returns the spans that it has not read.
func (c *client) readLines(ctx context.Context, q query, maxPages int, visit func(*entry)) (gaps []span, err error) {
	for range maxPages {
		page, err := c.readPage(ctx, q)
		if err != nil {
			return append(gaps, q.span), err
		}

		// A full page may end among lines with equal times, so the next one starts with that time.
		next := q.span.last + 1
		if len(page) >= c.pageLines {
			next = page[len(page)-1].Time
		}
		if next <= q.span.first {
			// The API cannot page within one time.
			gaps = append(gaps, span{q.span.first, q.span.first})
			next = q.span.first + 1
		}

		for _, e := range page {
			if q.span.contains(e.Time) && e.Time < next && q.streams.Matches(e.Labels) {
				visit(e)
			}
		}

		if next > q.span.last {
			return gaps, nil
		}
		q.span.first = next
	}
	return append(gaps, q.span), nil
}

// readPage returns a page in the order of time. It lowers pageLines until the receiver accepts it.
func (c *client) readPage(ctx context.Context, q query) (page []*entry, err error) {
	read := c.readLokiPage
	if c.isVictoriaLogs {
		read = c.readVictoriaPage
	}

	lines, err := read(ctx, q)
	for isOverLimit(err) && c.pageLines > 1 {
		c.pageLines /= 2
		lines, err = read(ctx, q)
	}

	for _, line := range lines {
		line.Tenant = q.tenant
		page = append(page, &entry{Line: line, side: theirs, seen: line.Time})
	}
	slices.SortStableFunc(page, func(a, b *entry) int { return cmp.Compare(a.Time, b.Time) })
	return page, err
}

// isOverLimit reports whether a smaller page may succeed. Loki names its limits only in the message.
func isOverLimit(err error) bool {
	if status, ok := errors.AsType[*statusError](err); ok {
		return strings.Contains(status.body, "max entries limit") || strings.Contains(status.body, "larger than max")
	}
	return errors.Is(err, errTooLarge)
}

// formatStreams returns a selector for at least the streams of s.
func formatStreams(s selector.Selector) string {
	var short selector.Selector
	for _, m := range s {
		if len(m.Value) <= maxMatcherBytes {
			short = append(short, m)
		} else if !m.Matches("") {
			short = append(short, matchPresent(m.Name))
		}
	}
	return short.String()
}

func matchPresent(name string) *labels.Matcher {
	return labels.MustNewMatcher(labels.MatchRegexp, name, ".+")
}

func (c *client) get(ctx context.Context, tenant, path string, parameters url.Values) ([]byte, error) {
	target := c.options.URL.JoinPath(path)
	all := target.Query()
	maps.Copy(all, parameters)
	target.RawQuery = all.Encode()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return nil, err
	}
	c.setHeaders(request.Header, tenant)

	response, err := c.options.Client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	switch {
	case response.StatusCode != http.StatusOK:
		return nil, &statusError{response.StatusCode, strings.TrimSpace(string(body))}
	case len(body) > maxResponseBytes:
		return nil, errTooLarge
	}
	return body, err
}

func (c *client) setHeaders(h http.Header, tenant string) {
	// Without this flag, Loki returns structured metadata as labels.
	h.Set("X-Loki-Response-Encoding-Flags", "categorize-labels")
	if tenant == "" {
		return
	}

	h.Set("X-Scope-OrgID", tenant)
	if c.isVictoriaLogs {
		account, project, _ := strings.Cut(tenant, ":")
		h.Set("AccountID", account)
		h.Set("ProjectID", cmp.Or(project, "0"))
	}
}
