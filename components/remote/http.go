package remote

import (
	"cmp"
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

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// HTTP returns the component type remote.http.
func HTTP() component.Kind {
	return component.Of[remoteHTTPArguments, adapter.ContentExport]("remote.http", newRemoteHTTP).
		As(accounting.RoleAuxiliary, component.OnlyReads).Fetches()
}

// remoteHTTPArguments are the arguments of remote.http.
type remoteHTTPArguments struct {
	URL string `alloy:"url,attr" check:"url"` // must respond with status 200

	// A poll must end before the next one begins.
	PollFrequency time.Duration `alloy:"poll_frequency,attr,optional"`
	PollTimeout   time.Duration `alloy:"poll_timeout,attr,optional"`

	IsSecret bool `alloy:"is_secret,attr,optional"` // the content is a secret

	// The request to send.
	Method  string            `alloy:"method,attr,optional"`
	Headers map[string]string `alloy:"headers,attr,optional"`
	Body    string            `alloy:"body,attr,optional"`

	Client clientBlock `alloy:"client,block,optional"`
}

// clientBlock is an HTTP client as a block of its own.
type clientBlock struct {
	HTTP args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (c *clientBlock) SetToDefault() { c.HTTP.SetToDefault() }

// Validate checks the HTTP client arguments.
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

// Validate returns all argument errors, joined.
func (a *remoteHTTPArguments) Validate() error {
	errs := []error{
		adapter.CheckPositive("poll_frequency", a.PollFrequency),
		adapter.CheckPositive("poll_timeout", a.PollTimeout),
	}
	if a.PollTimeout >= a.PollFrequency {
		errs = append(errs, fmt.Errorf("poll_timeout %s must be less than poll_frequency %s", a.PollTimeout, a.PollFrequency))
	}

	for _, name := range slices.Sorted(maps.Keys(a.Headers)) {
		errs = append(errs, args.CheckHeader(fmt.Sprintf("headers > %q", name), alloytypes.Secret(a.Headers[name])))
	}
	if _, err := http.NewRequest(a.Method, "http://x", nil); err != nil {
		errs = append(errs, fmt.Errorf("method %q is not a valid HTTP method", a.Method))
	}
	return errors.Join(errs...)
}

// A remoteHTTP polls a URL and exports the response body whenever it changes. Dependent components
// wait for the first successful poll. After a failure the last content remains exported.
type remoteHTTP struct {
	log  *slog.Logger
	poll *cell.Cell[httpPoll]
	out  adapter.Outlet[adapter.ContentExport]
}

// An httpPoll holds the arguments and the client built from them.
type httpPoll struct {
	args   remoteHTTPArguments
	client *http.Client
}

// newRemoteHTTP builds the component. Polling starts with Run.
func newRemoteHTTP(env component.Env, a remoteHTTPArguments) (component.Instance[remoteHTTPArguments], error) {
	p, err := newHTTPPoll(a)
	if err != nil {
		return nil, err
	}

	r := &remoteHTTP{log: env.Log, poll: cell.New(p), out: adapter.Outlet[adapter.ContentExport]{Export: env.Export}}
	r.out.Fail(errors.New("no response yet"))
	return r, nil
}

// newHTTPPoll returns an error if a file of the client is unusable.
func newHTTPPoll(a remoteHTTPArguments) (httpPoll, error) {
	client, err := httpauth.NewPollingClient(a.Client.HTTP.Prometheus(), "remote.http")
	if err != nil {
		return httpPoll{}, fmt.Errorf("set up HTTP client: %w", err)
	}
	return httpPoll{args: a, client: client}, nil
}

// Update triggers an immediate poll with the new arguments.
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

// pollUntilChanged polls until ctx is done or the arguments change.
func (r *remoteHTTP) pollUntilChanged(ctx context.Context, p httpPoll, changed <-chan struct{}) {
	defer p.client.CloseIdleConnections()
	runPeriodically(ctx, changed, p.args.PollFrequency, func() error {
		err := r.pollOnce(ctx, p)
		if err != nil && ctx.Err() == nil && r.out.Fail(err) {
			r.log.Error(r.out.DescribeFailure("cannot fetch the URL"), "url", args.URL(p.args.URL).Redacted(), "err", err)
		}
		return err
	})
}

// pollOnce sends one request and exports the response body.
func (r *remoteHTTP) pollOnce(ctx context.Context, p httpPoll) error {
	ctx, cancel := context.WithTimeout(ctx, p.args.PollTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, p.args.Method, p.args.URL, strings.NewReader(p.args.Body))
	if err != nil {
		return fmt.Errorf("make request: %w", err)
	}
	for name, value := range args.TrimHeaders(p.args.Headers) {
		req.Header.Set(name, value)
	}
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host) // net/http ignores it in the header

	text, err := fetchBody(p.client, req)
	if err != nil {
		return fmt.Errorf("poll: %w", err)
	}

	content := alloytypes.OptionalSecret{IsSecret: p.args.IsSecret, Value: text}
	r.out.Publish(adapter.ContentExport{Content: content}, "polled")
	return nil
}

// fetchBody sends req and returns the response body. The status must be 200. Surrounding white
// space is trimmed, because most servers append a newline, which is invalid in a token or an
// address.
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
		return "", fmt.Errorf("response is longer than %d bytes", maxRemoteBytes)
	}
	return strings.TrimSpace(charset.Text(string(body))), nil
}

// Health reports the outcome of the last poll.
func (r *remoteHTTP) Health() component.Health { return r.out.Health() }
