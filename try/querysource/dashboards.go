package querysource

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/try/queries"
)

const (
	searchPageSize      = 5000 // Grafana's maximum; a change between two pages could hide a dashboard
	concurrentRequests  = 4    // fewer than a browser sends
	maxFailedDashboards = 10   // more indicate a failure of the whole server
	progressInterval    = 2 * time.Second
)

// A searchHit is a dashboard in a response of /api/search.
type searchHit struct{ UID, Title string }

// listDashboards returns the dashboards of all folders.
func (c *client) listDashboards(ctx context.Context) (hits []searchHit, err error) {
	seen := map[string]bool{}
	for number := 1; number <= maxPages; number++ {
		var page []searchHit
		target := fmt.Sprintf("/api/search?type=dash-db&limit=%d&page=%d", searchPageSize, number)
		if err := c.getJSON(ctx, target, &page); err != nil {
			return nil, err
		}

		// A short page need not be the last, because the server may have a lower limit.
		if len(page) == 0 {
			return hits, nil
		}

		before := len(hits)
		for _, hit := range page {
			if !seen[hit.UID] {
				seen[hit.UID] = true
				hits = append(hits, hit)
			}
		}
		if len(hits) == before {
			break
		}
	}
	return nil, errPaging
}

// fetchDashboards adds the dashboards in the order of the list.
func (c *client) fetchDashboards(ctx context.Context, add func(queries.Document)) error {
	hits, err := c.listDashboards(ctx)
	if err != nil {
		return fmt.Errorf("list dashboards: %w", err)
	}
	c.reportProgress("dashboards in the folders that the account may read: %d", len(hits))

	var read, failed int
	reported := time.Now()
	for batch := range slices.Chunk(hits, concurrentRequests) {
		for _, d := range c.fetchBatch(ctx, batch) {
			switch {
			case d.Err == nil:
				read++
			case isResponse(d.Err) && failed < maxFailedDashboards:
				failed++
			default:
				return fmt.Errorf("%s: %w", d.Place, d.Err)
			}
			add(d)
		}

		if time.Since(reported) >= progressInterval || read+failed == len(hits) {
			c.reportProgress("dashboards read: %d of %d", read, len(hits))
			reported = time.Now()
		}
	}
	return nil
}

// fetchBatch fetches dashboards concurrently. The backoff of one request thus delays all later batches.
func (c *client) fetchBatch(ctx context.Context, hits []searchHit) []queries.Document {
	documents := make([]queries.Document, len(hits))

	var requests supervise.Parallel
	for i, hit := range hits {
		uid := url.PathEscape(hit.UID)
		d := &documents[i]
		d.Path = fmt.Sprintf("%s/d/%s (%s)", c.server.base, uid, hit.Title)
		d.Place = fmt.Sprintf("dashboard %q", hit.Title)
		requests.Go(func() { d.Content, d.Err = c.fetchDashboard(ctx, uid) })
	}
	requests.Wait()
	return documents
}

// resourcePath matches the path that Grafana 12 names when it rejects the request for a dashboard in
// the v2 schema. The response has the dashboard's version in no other field.
var resourcePath = regexp.MustCompile(`/apis/dashboard\.grafana\.app/\w+/namespaces/[\w-]+/dashboards/`)

func (c *client) fetchDashboard(ctx context.Context, escapedUID string) ([]byte, error) {
	var response struct{ Dashboard, Spec json.RawMessage }
	err := c.getJSON(ctx, "/api/dashboards/uid/"+escapedUID, &response)
	content := response.Dashboard

	if rejection, ok := errors.AsType[*statusError](err); ok && rejection.status == http.StatusNotAcceptable {
		if path := resourcePath.Find(rejection.body); path != nil {
			err = c.getJSON(ctx, string(path)+escapedUID, &response)
			content = response.Spec
		}
	}

	if err == nil && !bytes.HasPrefix(content, []byte("{")) {
		err = errFormat
	}
	return content, err
}
