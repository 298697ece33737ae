// Package querysource fetches dashboards and rules from the HTTP APIs of Grafana, Prometheus and
// compatible rulers. It converts them to the formats of files, which package queries reads. A
// Receiver lets other packages query such a server.
//
// Fetch sends at most four requests at a time. It retries twice after a timeout or a server error, and
// seven times after status 429, with a Retry-After of up to a minute.
//
// Invariant: all requests to a server go to the scheme, host and port of its URL. Fetch uses only GET.
//
// Invariant: errors and names contain no credentials. They never quote a response, because a proxy
// may repeat the request in it.
//
// Invariant: content that a server lists but does not deliver is an error of Fetch or of a Document.
//
// Limitations: Grafana does not list the folders and organisations that the credentials cannot read.
package querysource

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/try/queries"
)

// Config has the settings for all servers. Its exported fields are required.
type Config struct {
	Getenv   func(name string) string // looks up the variable of token-env
	Timeout  time.Duration            // of one request
	Progress func(line string)        // may be called concurrently

	clientOptions []config.HTTPClientOption // for a network in memory
}

// Fetch implements [queries.FetchFunc] for an argument of the form URL[,OPTION=VALUE]...
func (cfg Config) Fetch(ctx context.Context, argument string, add func(queries.Document)) (name string, err error) {
	s, err := parseServer(argument)
	if err != nil {
		return "", err
	}

	c, err := openClient(cfg, s)
	if err != nil {
		return "", fmt.Errorf("%s: %w", s, err)
	}
	defer c.http.CloseIdleConnections()

	c.reportProgress("connecting")
	if err := c.fetchAll(ctx, add); err != nil {
		return "", fmt.Errorf("%s: %w", s, err)
	}
	return s.String(), nil
}

// fetchAll detects the type of the server by the API that responds.
func (c *client) fetchAll(ctx context.Context, add func(queries.Document)) error {
	settings, grafanaErr := c.fetchSettings(ctx)
	if grafanaErr == nil {
		return c.fetchGrafana(ctx, settings, add)
	}
	if !isResponse(grafanaErr) {
		return grafanaErr
	}

	// A gateway may reject an unknown path with any status. The second prefix is that of Mimir.
	for _, path := range []string{"/api/v1/rules", "/prometheus/api/v1/rules"} {
		page, err := c.fetchRulePage(ctx, path, "")
		if err == nil {
			return c.fetchRules(ctx, path, page, add)
		}
		if !isOtherAPI(err) {
			return err
		}
	}

	if !isOtherAPI(grafanaErr) {
		return grafanaErr
	}
	return errors.New("found neither Grafana's API nor /api/v1/rules; " +
		"name the root URL of the server with its path prefix, and not one of its pages")
}

func isOtherAPI(err error) bool {
	return isUnknownPath(err) || errors.Is(err, errFormat)
}
