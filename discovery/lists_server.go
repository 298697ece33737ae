package discovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/common/version"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/refresh"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/discovery/sdguard"
)

// Server configures a discoverer for a target list served over HTTP.
type Server struct {
	URL   string                  // absolute; becomes the label __meta_url
	Every time.Duration           // refresh interval; sent to the server in a header
	HTTP  config.HTTPClientConfig // how to connect and authenticate
}

const (
	// maxBytes limits the size of a response, in case the URL points to a log or a download.
	maxBytes = 64 << 20

	// maxTimeout limits the request timeout, which otherwise equals the refresh interval.
	maxTimeout = time.Minute
)

// Name returns the name of the mechanism.
func (*Server) Name() string { return "http" }

// NewDiscovererMetrics returns the metrics of Prometheus' HTTP discovery.
func (*Server) NewDiscovererMetrics(r prometheus.Registerer, m sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	failures := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "prometheus_sd_http_failures_total",
		Help: "Number of HTTP service discovery refresh failures.",
	})

	s := &serverMetrics{RefreshMetricsInstantiator: m, failures: failures}
	s.MetricRegisterer = sd.NewMetricRegisterer(r, []prometheus.Collector{s.failures})
	return s
}

// serverMetrics are the metrics of one discovery component.
type serverMetrics struct {
	sd.RefreshMetricsInstantiator
	sd.MetricRegisterer
	failures prometheus.Counter
}

// Register registers the metrics.
func (m *serverMetrics) Register() error { return m.RegisterMetrics() }

// Unregister unregisters the metrics.
func (m *serverMetrics) Unregister() { m.UnregisterMetrics() }

// NewDiscoverer returns a discoverer without contacting the server. It returns an error if s is
// invalid.
func (s *Server) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	m, ok := opts.Metrics.(*serverMetrics)
	if !ok {
		panic(fmt.Sprintf("BUG: metrics of %T are not those of an HTTP server", opts.Metrics))
	}

	client, err := httpauth.NewPollingClient(s.HTTP, "http", opts.HTTPClientOptions...)
	if err != nil {
		return nil, fmt.Errorf("set up HTTP client: %w", err)
	}
	client.Timeout = s.requestTimeout()

	src := &httpSource{conf: *s, client: client, log: opts.Logger}
	return refresh.NewDiscovery(refresh.Options{
		Logger:              opts.Logger,
		Mech:                s.Name(),
		SetName:             opts.SetName,
		Interval:            s.Every,
		MetricsInstantiator: m,
		RefreshF: func(ctx context.Context) ([]*targetgroup.Group, error) {
			groups, err := src.refresh(ctx)
			if err != nil {
				m.failures.Inc()
			}
			return groups, err
		},
	}), nil
}

func (s *Server) requestTimeout() time.Duration { return min(s.Every, maxTimeout) }

// An httpSource queries one server. It is not safe for concurrent use.
type httpSource struct {
	conf   Server
	client *http.Client
	log    *slog.Logger
	groups int // number of groups in the last response
}

// refresh returns the groups of the list, plus an empty group for each removed one.
func (src *httpSource) refresh(ctx context.Context) ([]*targetgroup.Group, error) {
	body, err := src.fetchList(ctx)
	if err != nil {
		return nil, err
	}
	list, err := parseList(body, false, model.MetaLabelPrefix+"url", src.conf.URL)
	if err != nil {
		return nil, fmt.Errorf("parse the response of the server: %w", err)
	}
	sdguard.LogSkipped(src.log, slog.LevelError, "the response", list.skipped)

	groups := list.groups
	before := src.groups
	src.groups = list.length
	for i := src.groups; i < before; i++ {
		groups = append(groups, &targetgroup.Group{Source: formatSource(src.conf.URL, i)})
	}
	return groups, nil
}

// fetchList returns the response body after checking its status, content type and size.
func (src *httpSource) fetchList(ctx context.Context) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, src.conf.URL, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", version.PrometheusUserAgent())
	req.Header.Set("X-Prometheus-Refresh-Interval-Seconds", strconv.FormatFloat(src.conf.Every.Seconds(), 'f', -1, 64))

	resp, err := src.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	contentType := resp.Header.Get("Content-Type")
	switch {
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("server returned HTTP status %s", resp.Status)
	case !isJSON(contentType):
		return nil, fmt.Errorf("server returned content type %q: a target list needs application/json", contentType)
	case resp.ContentLength > maxBytes:
		return nil, errTooLong
	}

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBytes+1))
	if err == nil && len(body) > maxBytes {
		err = errTooLong
	}
	return body, err
}

var errTooLong = errors.New("response is longer than the limit of 64 MiB: check that the URL is that of a target list")

// isJSON reports whether a content type is that of JSON in UTF-8.
func isJSON(contentType string) bool {
	media, params, err := mime.ParseMediaType(contentType)
	charset := params["charset"]
	isUTF8 := charset == "" || strings.EqualFold(charset, "utf-8")
	return err == nil && media == "application/json" && isUTF8
}
