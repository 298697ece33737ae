package args

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/prometheus/common/config"
)

// URL is an address that parses. It prints without its password.
type URL string

// UnmarshalText validates text with Parse.
func (u *URL) UnmarshalText(text []byte) error {
	if bytes.HasSuffix(text, []byte("\n")) {
		return errors.New("URL ends in a line break; remove it, for example with string.trim_space(…)")
	}
	if _, err := URL(text).Parse(); err != nil {
		return fmt.Errorf("parse URL: %w", err)
	}

	*u = URL(text)
	return nil
}

// Parse is like url.Parse. It also accepts an address such as 10.0.0.1:80, so that the missing
// scheme is reported like that of a host name.
func (u URL) Parse() (*url.URL, error) {
	parsed, err := url.Parse(string(u))
	if err != nil && !strings.Contains(string(u), "://") {
		if address, err := url.Parse("//" + string(u)); err == nil {
			return address, nil
		}
	}
	return parsed, err
}

// MarshalText returns the URL with its password replaced.
func (u URL) MarshalText() ([]byte, error) { return []byte(u.Redacted()), nil }

// Redacted returns the URL with its password replaced.
func (u URL) Redacted() string {
	parsed, err := u.Parse()
	if err != nil {
		return ""
	}
	if parsed.Host == "" && parsed.User == nil { // as it was typed
		return string(u)
	}
	return parsed.Redacted()
}

// toPrometheus returns u for the library.
func (u URL) toPrometheus() config.URL {
	if u == "" {
		return config.URL{}
	}

	parsed, err := u.Parse()
	if err != nil {
		panic(fmt.Sprintf("BUG: use a URL that was not decoded: %v", err))
	}

	parsed.Scheme = cmp.Or(parsed.Scheme, "http") // of a proxy, as in curl
	return config.URL{URL: parsed}
}
