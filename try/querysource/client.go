package querysource

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/deliver"
)

const (
	maxResponseBytes = 64 << 20 // as for a file
	maxPages         = 1000     // ends a list that never does

	// A user waits for the command, so a failure is reported within seconds. Rate limits usually
	// last up to a minute.
	maxRetries          = 2
	maxRateLimitRetries = 7
	maxBackoff          = time.Minute
)

// A client sends requests to one server.
type client struct {
	cfg    Config
	server server
	http   *http.Client
}

func openClient(cfg Config, s server) (*client, error) {
	httpConfig, err := s.loadHTTPConfig(cfg.Getenv)
	if err != nil {
		return nil, err
	}

	httpClient, err := httpauth.NewClient(httpConfig, "divvy fleet", cfg.clientOptions...)
	if err != nil {
		return nil, err
	}
	return &client{cfg: cfg, server: s, http: httpClient}, nil
}

func (c *client) reportProgress(format string, args ...any) {
	c.cfg.Progress(c.server.String() + ": " + fmt.Sprintf(format, args...))
}

// getJSON decodes the response for a path with parameters into v. It retries temporary failures.
func (c *client) getJSON(ctx context.Context, target string, v any) error {
	for retries := 0; ; retries++ {
		body, err := c.get(ctx, target)
		if err == nil {
			if json.Unmarshal(body, v) == nil {
				return nil
			}
			err = errFormat
		}

		delay, ok := planRetry(err, retries)
		if !ok {
			path, _, _ := strings.Cut(target, "?")
			return fmt.Errorf("get %s: %w", path, addRemedy(err))
		}

		c.reportProgress("%v; retrying in %s", err, delay)
		if !backoff.Sleep(ctx, delay) {
			return ctx.Err()
		}
	}
}

// planRetry returns the backoff after a failed request, unless the failure is final.
func planRetry(err error, retries int) (delay time.Duration, ok bool) {
	delay = backoff.Delay(time.Second, maxBackoff, retries)
	if rejection, ok := errors.AsType[*statusError](err); ok {
		delay = max(delay, rejection.retryAfter)
	}
	isCut := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)

	switch status := findStatus(err); {
	case delay > maxBackoff:
		return 0, false
	case status == http.StatusTooManyRequests:
		return delay, retries < maxRateLimitRetries
	case status >= http.StatusInternalServerError, isCut, errors.Is(err, context.DeadlineExceeded):
		return delay, retries < maxRetries
	}
	return 0, false
}

func (c *client) get(ctx context.Context, target string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.server.base+target, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	if c.server.tenant != "" {
		req.Header.Set("X-Scope-OrgID", c.server.tenant)
	}

	resp, err := c.http.Do(req)
	if err != nil {
		return nil, removeQuotes(err)
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	switch {
	case resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusAccepted: // Grafana's ruler uses both
		return nil, &statusError{resp.StatusCode, deliver.RetryAfter(resp.Header.Get("Retry-After"), time.Now()), body}
	case len(body) > maxResponseBytes:
		return nil, errors.New("the response is larger than 64 MiB; export its content to several files")
	}
	return body, err
}
