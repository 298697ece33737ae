package faro

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/otelcol"
	"github.com/divvy-collector/divvy/logs/faro"
)

// receiverArguments are the arguments of faro.receiver.
type receiverArguments struct {
	Labels     map[string]string `alloy:"extra_log_labels,attr,optional"`
	Format     string            `alloy:"log_format,attr,optional"`
	Server     serverBlock       `alloy:"server,block,optional"`
	SourceMaps sourceMapsBlock   `alloy:"sourcemaps,block,optional"`
	Output     struct {
		Logs   []loki.Receiver    `alloy:"logs,attr,optional"`
		Traces []otelcol.Consumer `alloy:"traces,attr,optional"`
	} `alloy:"output,block"`
}

type serverBlock struct {
	Address         string            `alloy:"listen_address,attr,optional" check:"host"`
	Port            int               `alloy:"listen_port,attr,optional"`
	Origins         []string          `alloy:"cors_allowed_origins,attr,optional"`
	APIKey          alloytypes.Secret `alloy:"api_key,attr,optional"`
	MaxPayload      args.Size         `alloy:"max_allowed_payload_size,attr,optional"`
	IncludeMetadata bool              `alloy:"include_metadata,attr,optional"`
	RateLimit       rateLimitBlock    `alloy:"rate_limiting,block,optional"`
}

type rateLimitBlock struct {
	Enabled  bool    `alloy:"enabled,attr,optional"`
	Strategy string  `alloy:"strategy,attr,optional"`
	Rate     float64 `alloy:"rate,attr,optional"`
	Burst    float64 `alloy:"burst_size,attr,optional"`
}

type sourceMapsBlock struct {
	Download  bool            `alloy:"download,attr,optional"`
	Origins   []string        `alloy:"download_from_origins,attr,optional"`
	Timeout   time.Duration   `alloy:"download_timeout,attr,optional"`
	Cache     cacheBlock      `alloy:"cache,block,optional"`
	Locations []locationBlock `alloy:"location,block,optional"`
}

type cacheBlock struct {
	TTL           time.Duration `alloy:"ttl,attr,optional"`
	ErrorTTL      time.Duration `alloy:"error_cleanup_interval,attr,optional"`
	CheckInterval time.Duration `alloy:"cleanup_check_interval,attr,optional"` // no effect: each use checks the age
}

type locationBlock struct {
	Path   string `alloy:"path,attr"`
	Prefix string `alloy:"minified_path_prefix,attr"`
}

// SetToDefault sets the documented defaults.
func (a *receiverArguments) SetToDefault() {
	*a = receiverArguments{Format: "logfmt"}
	a.Server.SetToDefault()
	a.SourceMaps.SetToDefault()
}

// Validate reports an unknown format.
func (a *receiverArguments) Validate() error {
	if !slices.Contains([]string{"", "logfmt", "json"}, a.Format) {
		return fmt.Errorf("log_format %q is not known; use logfmt or json", a.Format)
	}
	return nil
}

// SetToDefault sets the documented defaults.
func (s *serverBlock) SetToDefault() {
	*s = serverBlock{Address: "127.0.0.1", Port: 12347, MaxPayload: 5 << 20}
	s.RateLimit.SetToDefault()
}

// Validate reports an invalid port.
func (s *serverBlock) Validate() error { return new(s.buildSettings().HTTP).Validate() }

func (s *serverBlock) buildSettings() adapter.ServerSettings {
	settings := adapter.ServerSettings{Graceful: 15 * time.Second}
	settings.HTTP.SetToDefault()
	settings.HTTP.ListenAddress = s.Address
	settings.HTTP.ListenPort = s.Port
	return settings
}

// SetToDefault sets the documented defaults.
func (r *rateLimitBlock) SetToDefault() {
	*r = rateLimitBlock{Enabled: true, Strategy: "global", Rate: 50, Burst: 100}
}

// Validate reports an unknown strategy, and a limit that would reject all requests.
func (r *rateLimitBlock) Validate() error {
	if !slices.Contains([]string{"", "global", "per_app"}, r.Strategy) {
		return fmt.Errorf("strategy %q is not known; use global or per_app", r.Strategy)
	}
	if r.Enabled && (r.Rate <= 0 || r.Burst < 1) {
		return errors.New("rate must be positive and burst_size at least 1; enabled = false removes the limit")
	}
	return nil
}

// SetToDefault sets the documented defaults.
func (s *sourceMapsBlock) SetToDefault() {
	*s = sourceMapsBlock{Download: true, Origins: []string{"*"}, Timeout: time.Second}
	s.Cache.SetToDefault()
}

// SetToDefault sets the documented defaults.
func (c *cacheBlock) SetToDefault() {
	*c = cacheBlock{ErrorTTL: time.Hour, CheckInterval: 30 * time.Second}
}

// Validate reports an invalid template.
func (l *locationBlock) Validate() error { return faro.SourceMapLocation(*l).Validate() }
