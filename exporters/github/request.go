package github

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
)

// A statusError is a response with a status other than 2xx.
type statusError struct{ code int }

func (e *statusError) Error() string {
	text := fmt.Sprintf("status %d %s", e.code, http.StatusText(e.code))
	if e.code == http.StatusNotFound {
		text += "; check the name, and that the token has access"
	}
	return text
}

func checkStatus(resp *http.Response) error {
	if resp.StatusCode/100 != 2 {
		return &statusError{resp.StatusCode}
	}
	return nil
}

// buildURL returns the URL of a resource.
func (c *Client) buildURL(resource string) url.URL {
	u := *c.config.URL
	u.Path = path.Join(u.Path, resource)
	return u
}

// setParameter returns a copy of u with a query parameter.
func setParameter(u url.URL, name, value string) url.URL {
	query := u.Query()
	query.Set(name, value)
	u.RawQuery = query.Encode()
	return u
}

func (c *Client) newGetRequest(ctx context.Context, u url.URL) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if token := *c.token.Load(); err == nil && token != "" {
		req.Header.Set("Authorization", "token "+token)
	}
	return req, err
}

// get passes a successful response to read.
func (c *Client) get(ctx context.Context, u url.URL, read func(http.Header, io.Reader) error) error {
	req, err := c.newGetRequest(ctx, u)
	if err != nil {
		return err
	}

	return c.send(req, func(resp *http.Response) error {
		if err := checkStatus(resp); err != nil {
			return err
		}
		return read(resp.Header, resp.Body)
	})
}

// send passes the response to read, and closes it. It waits while maxConcurrentRequests are active.
func (c *Client) send(req *http.Request, read func(*http.Response) error) error {
	select {
	case c.requests <- struct{}{}:
		defer func() { <-c.requests }()
	case <-req.Context().Done():
		return req.Context().Err()
	}

	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if err := read(resp); err != nil {
		return fmt.Errorf("read %s: %w", req.URL.Path, err)
	}
	return nil
}
