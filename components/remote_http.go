package components

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/local"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// remoteHTTPArguments are the arguments of remote.http.
type remoteHTTPArguments struct {
	URL string `alloy:"url,attr" check:"url"` // which must answer 200

	// A poll must end before the next one begins.
	PollFrequency time.Duration `alloy:"poll_frequency,attr,optional"`
	PollTimeout   time.Duration `alloy:"poll_timeout,attr,optional"`

	IsSecret bool `alloy:"is_secret,attr,optional"` // the content is a secret

	// What is sent.
	Method  string            `alloy:"method,attr,optional"`
	Headers map[string]string `alloy:"headers,attr,optional"`
	Body    string            `alloy:"body,attr,optional"`

	Client clientBlock `alloy:"client,block,optional"`
}

// clientBlock is an HTTP client as a block of its own.
type clientBlock struct {
	HTTP args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the defaults of every client.
func (c *clientBlock) SetToDefault() { c.HTTP.SetToDefault() }

// Validate has the rules of every client.
func (c *clientBlock) Validate() error { return c.HTTP.Validate() }

// SetToDefault sets the documented defaults.
func (a *remoteHTTPArguments) SetToDefault() {
	*a = remoteHTTPArguments{
		PollFrequency: time.Minute,
		PollTimeout:   10 * time.Second,
		Method:        http.MethodGet,
	}
	a.Client.SetToDefault()
}

// Validate reports everything that is wrong, joined.
func (a *remoteHTTPArguments) Validate() error {
	errs := []error{
		positive("poll_frequency", a.PollFrequency),
		positive("poll_timeout", a.PollTimeout),
	}
	if a.PollTimeout >= a.PollFrequency {
		errs = append(errs, fmt.Errorf("poll_timeout %s must be less than poll_frequency %s", a.PollTimeout, a.PollFrequency))
	}
	for _, name := range slices.Sorted(maps.Keys(a.Headers)) {
		errs = append(errs, args.CheckHeader(fmt.Sprintf("headers > %q", name), alloytypes.Secret(a.Headers[name])))
	}
	if _, err := http.NewRequest(a.Method, "http://x", nil); err != nil {
		errs = append(errs, fmt.Errorf("method %q is no HTTP method", a.Method))
	}
	return errors.Join(errs...)
}

// maxRemoteBytes bounds the answer of a server.
const maxRemoteBytes = 64 << 20

// A remoteHTTP exports the body that a URL answers with, and again when it
// changes. Until the first answer it exports nothing, and what refers to the
// content waits for it; while there is no other answer the last one stands.
type remoteHTTP struct {
	log  *slog.Logger
	poll *cell.Cell[httpPoll]
	out  outlet[contentExport]
}

// A httpPoll is what is asked, and who asks.
type httpPoll struct {
	args   remoteHTTPArguments
	client *http.Client
}

// newRemoteHTTP asks nothing yet: Run does.
func newRemoteHTTP(env component.Env, a remoteHTTPArguments) (component.Instance[remoteHTTPArguments], error) {
	p, err := newHTTPPoll(a)
	if err != nil {
		return nil, err
	}
	r := &remoteHTTP{log: env.Log, poll: cell.New(p), out: outlet[contentExport]{export: env.Export}}
	r.out.Fail(errors.New("no answer yet"))
	return r, nil
}

// newHTTPPoll reports files of the client that cannot be used.
func newHTTPPoll(a remoteHTTPArguments) (httpPoll, error) {
	client, err := config.NewClientFromConfig(a.Client.HTTP.Prometheus(), "remote.http")
	if err != nil {
		return httpPoll{}, fmt.Errorf("set up HTTP client: %w", err)
	}
	return httpPoll{args: a, client: client}, nil
}

// Update makes the next poll the one for a, at once.
func (r *remoteHTTP) Update(a remoteHTTPArguments) error {
	p, err := newHTTPPoll(a)
	if err != nil {
		return err
	}
	r.poll.Set(p)
	return nil
}

// Run polls until ctx is done.
func (r *remoteHTTP) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		p, changed := r.poll.Get()
		r.pollUntilChanged(ctx, p, changed)
	}
	return nil
}

// pollUntilChanged asks until ctx is done or the arguments have changed.
func (r *remoteHTTP) pollUntilChanged(ctx context.Context, p httpPoll, changed <-chan struct{}) {
	defer p.client.CloseIdleConnections()
	runPeriodically(ctx, changed, p.args.PollFrequency, func() {
		if err := r.pollOnce(ctx, p); err != nil && ctx.Err() == nil && r.out.Fail(err) {
			r.log.Error("cannot fetch the URL; the last content is still used", "url", args.URL(p.args.URL).Redacted(), "err", err)
		}
	})
}

// runPeriodically calls f at once and then every so often, until ctx is done or changed
// is closed.
func runPeriodically(ctx context.Context, changed <-chan struct{}, every time.Duration, f func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		f()
		select {
		case <-ctx.Done():
			return
		case <-changed:
			return
		case <-tick.C:
		}
	}
}

// pollOnce asks once and exports the answer.
func (r *remoteHTTP) pollOnce(ctx context.Context, p httpPoll) error {
	ctx, cancel := context.WithTimeout(ctx, p.args.PollTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, p.args.Method, p.args.URL, strings.NewReader(p.args.Body))
	if err != nil {
		return fmt.Errorf("make request: %w", err)
	}
	for name, value := range p.args.Headers {
		req.Header.Set(name, strings.TrimRight(value, "\r\n"))
	}
	text, err := fetchBody(p.client, req)
	if err != nil {
		return fmt.Errorf("poll: %w", err)
	}
	r.out.publish(contentExport{Content: alloytypes.OptionalSecret{IsSecret: p.args.IsSecret, Value: text}}, "polled")
	return nil
}

// fetchBody returns the body of the answer to req, which must be 200, without the
// white space around it: most servers end a text with a newline, which no token
// or address may have.
func fetchBody(client *http.Client, req *http.Request) (string, error) {
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxRemoteBytes+1))
	switch {
	case resp.StatusCode != http.StatusOK:
		return "", fmt.Errorf("server answered %s", resp.Status)
	case err != nil:
		return "", err
	case len(body) > maxRemoteBytes:
		return "", fmt.Errorf("answer is longer than %d bytes", maxRemoteBytes)
	}
	return strings.TrimSpace(local.Text(body)), nil
}

// Health tells how the last poll went.
func (r *remoteHTTP) Health() component.Health { return r.out.Health() }
