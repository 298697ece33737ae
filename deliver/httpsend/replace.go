package httpsend

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/config"
)

// newReplacingClient returns a client without the field cfg.Replaceable in its HTTPHeaders, or nil if
// they do not have it. The library adds those fields to a request, and never replaces one.
func newReplacingClient(cfg Config, dial DialFunc) (*Client, error) {
	if cfg.HTTP.HTTPHeaders == nil {
		return nil, nil
	}

	others := maps.Clone(cfg.HTTP.HTTPHeaders.Headers)
	maps.DeleteFunc(others, func(name string, _ config.Header) bool { return strings.EqualFold(name, cfg.Replaceable) })
	if len(others) == len(cfg.HTTP.HTTPHeaders.Headers) {
		return nil, nil
	}

	cfg.HTTP.HTTPHeaders = &config.Headers{Headers: others}
	cfg.RoundRobinDNS = false // dial does it already
	return New(cfg, dial)
}

func (r *Request) hasField(name string) bool {
	return slices.ContainsFunc(r.Header, func(f Field) bool { return f.Name == name })
}
