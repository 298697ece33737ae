package listener

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Hosts are the names by which clients may address an administrative port, besides IP addresses and
// localhost. Any other name may belong to a web site that has made it resolve to this machine (DNS
// rebinding), and a browser would let that site's pages read the responses.
//
// The zero value accepts no further name on loopback, and all names on other addresses.
type Hosts struct {
	Own     []string // names of this machine
	Allowed []string // names that the user has listed, or "*". If there are any, all addresses are checked
}

// check returns an error if r has a name that h does not accept.
func (h Hosts) check(r *http.Request) error {
	local, isNetwork := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	isChecked := isNetwork && (local.IP.IsLoopback() || len(h.Allowed) > 0)
	if !isChecked || h.accepts(trimHost(r.Host)) {
		return nil
	}

	return fmt.Errorf("the host name %q is not allowed, because it may belong to another web site: "+
		"use localhost or an IP address, or add the name to --server.http.allowed-hosts", trimHost(r.Host))
}

func (h Hosts) accepts(name string) bool {
	if _, err := netip.ParseAddr(name); err == nil {
		return true
	}

	// Browsers always send a name, and resolve those below localhost without DNS.
	if name == "" || name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return true
	}

	matches := func(entry string) bool { return entry == "*" || trimHost(entry) == name }
	return slices.ContainsFunc(h.Own, matches) || slices.ContainsFunc(h.Allowed, matches)
}

// trimHost returns a host in lower case, without its port, brackets and final dot.
func trimHost(host string) string {
	name := (&url.URL{Host: host}).Hostname()
	return strings.TrimSuffix(strings.ToLower(name), ".")
}

// IsBrowser reports whether r has the marks of a browser. A script can replace User-Agent only in
// requests to its own origin, which Hosts guards.
func IsBrowser(r *http.Request) bool {
	hasOrigin := r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != ""
	return hasOrigin || strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

// isMonitor reports whether r is a scrape or probe that no script in a browser could have sent. A
// script cannot set Accept-Encoding, and browsers offer deflate unless the request has a range.
func isMonitor(r *http.Request) bool {
	mayBeScript := strings.Contains(r.Header.Get("Accept-Encoding"), "deflate") || r.Header.Get("Range") != ""
	return !IsBrowser(r) && !mayBeScript
}

// isCrossOrigin reports whether a browser has marked r as a request by a page of another origin.
// Unlike http.CrossOriginProtection, it covers GET. Browsers send Sec-Fetch-Site only to loopback
// and over HTTPS, so elsewhere an image or a link has no mark; its page cannot read the response.
func (h Hosts) isCrossOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}

	origin := r.Header.Get("Origin")
	_, host, _ := strings.Cut(origin, "://")

	// A proxy may have replaced Host with divvy's address. Other ports of localhost are other sites.
	isListed := func(entry string) bool { return trimHost(entry) == trimHost(host) }
	isProxy := trimHost(host) != "localhost" && slices.ContainsFunc(h.Allowed, isListed)
	return origin != "" && !strings.EqualFold(host, r.Host) && !isProxy
}

// IsLink reports whether r opens a page in a window of its own, as a click on a link does.
func IsLink(r *http.Request) bool {
	isEmbedded := !slices.Contains([]string{"", "document"}, r.Header.Get("Sec-Fetch-Dest"))
	return r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Mode") == "navigate" && !isEmbedded
}

// A SiteGuard keeps the pages of other web sites from an administrative port.
type SiteGuard struct {
	Hosts Hosts

	// MonitorPaths are served to scrapers and probes under any name, and may be linked to.
	MonitorPaths []string

	// IsShared reports whether another site may send a request, such as a link to a page. It may be nil.
	IsShared func(*http.Request) bool
}

// Wrap responds with 403 to requests that may come from another site, and passes the rest to next.
func (g SiteGuard) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := g.check(r); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (g SiteGuard) check(r *http.Request) error {
	isMonitorPath := slices.Contains(g.MonitorPaths, r.URL.EscapedPath())
	if isMonitorPath && isMonitor(r) {
		return nil
	}
	if err := g.Hosts.check(r); err != nil {
		return err
	}

	switch {
	case !g.Hosts.isCrossOrigin(r), isMonitorPath && IsLink(r):
		return nil
	case g.IsShared != nil && g.IsShared(r):
		return nil
	}
	return errors.New("a page of another site has sent this request: enter the address in the browser instead, " +
		"or list the name of your proxy in --server.http.allowed-hosts")
}
