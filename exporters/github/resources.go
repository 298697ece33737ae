package github

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

type repository struct {
	Name                    string
	Owner                   struct{ Login string }
	License                 struct{ Key string }
	Language                string
	Private, Fork, Archived bool
	Forks                   float64
	Size                    float64 // in KB
	Stars                   float64 `json:"stargazers_count"`
	Watchers                float64 `json:"subscribers_count"`
	OpenIssues              float64 `json:"open_issues"` // includes pull requests
}

type release struct {
	Name   string
	Tag    string `json:"tag_name"`
	Assets assetList
}

type asset struct {
	Name      string
	CreatedAt string  `json:"created_at"`
	Downloads float64 `json:"download_count"`
}

// An assetList has at most maxPageElements.
type assetList []asset

// UnmarshalJSON implements json.Unmarshaler.
func (l *assetList) UnmarshalJSON(text []byte) error {
	*l = nil
	_, err := decodeList(bytes.NewReader(text), func(a asset) error {
		*l = append(*l, a)
		return nil
	})
	return err
}

// readRepository adds the series of one repository, with its releases and pull requests.
func (c *Client) readRepository(ctx context.Context, resource string, series *seriesSet) error {
	var r repository
	err := c.get(ctx, setParameter(c.buildURL(resource), "per_page", "100"), func(_ http.Header, body io.Reader) error { return decodeObject(body, &r) })
	if err != nil {
		return err
	}

	err = readList(ctx, c, c.buildURL(resource+"/releases"), func(v release) error { return series.addRelease(r, v) })
	if err := c.logStatusError(err); err != nil {
		return err
	}

	var pulls atomic.Int64
	err = readList(ctx, c, c.buildURL(resource+"/pulls"), func(struct{}) error {
		pulls.Add(1)
		return nil
	})
	if err := c.logStatusError(err); err != nil {
		return err
	}

	return series.addRepository(r, float64(pulls.Load()), replaceDuplicate)
}

// readRepositoryList adds the series of the repositories of an organization or user. A list has
// fewer details than readRepository gets, so it replaces no series.
func (c *Client) readRepositoryList(ctx context.Context, resource string, series *seriesSet) error {
	return readList(ctx, c, setParameter(c.buildURL(resource), "per_page", "100"), func(r repository) error { return series.addRepository(r, 0, skipDuplicate) })
}

// readRateLimit adds the series of the rate limit. A response with an error status has them too.
func (c *Client) readRateLimit(ctx context.Context, series *seriesSet) error {
	header, err := c.getRateLimitHeader(ctx)
	if err != nil {
		return err
	}

	for name, desc := range map[string]*prometheus.Desc{"Limit": rateLimitDesc, "Remaining": rateRemainingDesc, "Reset": rateResetDesc} {
		value, err := strconv.ParseFloat(header.Get("X-RateLimit-"+name), 64)
		if err != nil {
			return fmt.Errorf("read the rate limit: X-RateLimit-%s is not a number", name)
		}
		if err := series.add(desc, value, nil, skipDuplicate); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) getRateLimitHeader(ctx context.Context) (header http.Header, err error) {
	req, err := c.newGetRequest(ctx, c.buildURL("rate_limit"))
	if err != nil {
		return nil, err
	}

	err = c.send(req, func(resp *http.Response) error {
		header = resp.Header
		if header.Get("X-RateLimit-Limit") == "" {
			return checkStatus(resp)
		}
		return nil
	})
	return header, err
}
