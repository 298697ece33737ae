package deliver

import (
	"errors"
	"fmt"
	"hash/fnv"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Place identifies an endpoint across configuration changes. A different URL or size limit makes
// a new endpoint, which takes over the queue once the old one has closed it.
type Place struct {
	Name     string // names the metrics and the queue's directory; empty: a hash of URL
	URL      string
	MaxBytes int64 // size limit of the queue; 0: the default of package queue

	AllowDefects bool // CheckPlaces accepts an unusable URL
}

// Key names the endpoint: its metrics and its directory.
func (p Place) Key() string {
	if p.Name != "" {
		return p.Name
	}

	h := fnv.New64a()
	h.Write([]byte(p.URL))
	return fmt.Sprintf("%016x", h.Sum64())[:6]
}

// Dir returns the directory of the endpoint's queue below root. The key is escaped, so that each
// key has its own directory.
func (p Place) Dir(root string) string {
	return path.Join(root, strings.ReplaceAll(url.PathEscape(p.Key()), ".", "%2E"))
}

// Title returns the name of the endpoint in messages.
func (p Place) Title() string {
	if p.Name != "" {
		return p.Name
	}
	return p.Redacted()
}

// Redacted returns the URL without its secrets.
func (p Place) Redacted() string { return status.HideURL(p.URL) }

// HasUsableURL reports whether requests can be sent. Otherwise all data stays in the queue.
func (p Place) HasUsableURL() bool {
	u, err := url.Parse(p.URL)
	if err != nil {
		return false
	}

	hasHost := u.Host != "" && u.Host != ":"
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return hasHost && isHTTP
}

// NamePlaceholder returns the name of an endpoint that has neither a name nor a usable URL, by its
// index among all endpoints of its component. A later endpoint in that position adopts its queue.
func NamePlaceholder(index, endpoints int) string {
	return fmt.Sprintf("without-url-%d-of-%d", index+1, endpoints)
}

// CheckPlaces reports duplicate keys and unusable URLs.
func CheckPlaces(list []Place) (errs []error) {
	seen := map[string]bool{}
	for _, p := range list {
		if seen[p.Key()] {
			errs = append(errs, fmt.Errorf("endpoint %q is there twice: remove one, or give each a name of its own", p.Title()))
		}
		seen[p.Key()] = true

		if !p.AllowDefects && !p.HasUsableURL() {
			errs = append(errs, fmt.Errorf("endpoint %q: url must be http://host/path or https://host/path", p.Title()))
		}
	}
	return errs
}

// CheckHeaders reports invalid headers and reserved ones, which the sender sets itself.
func CheckHeaders(headers map[string]string, reserved ...string) error {
	var errs []error
	for name, value := range headers {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			errs = append(errs, fmt.Errorf("headers: %q or its value cannot be sent: "+
				"names are letters, digits and hyphens, and values one line", name))
		}
		if slices.Contains(reserved, http.CanonicalHeaderKey(name)) {
			errs = append(errs, fmt.Errorf("headers must not set %s: divvy sets it itself", name))
		}
	}
	return errors.Join(errs...)
}
