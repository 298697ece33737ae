package web

import (
	"net"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/listener"
)

const readyPath = "/-/ready"

// scrapeHeader is in every request of a scraper, also after a redirect.
const scrapeHeader = "X-Prometheus-Scrape-Timeout-Seconds"

// publicPaths reveal only the state of divvy itself. With Config.RestrictClients, they are all that
// a remote client gets without credentials. The last one has a few numbers for autoscalers.
var publicPaths = []string{readyPath, "/metrics", SummaryPath, fleetAPI + "scale"}

// rootHandler guards all routes. Requests from peers go to the cluster, which checks their
// certificate or shared secret, and all others must pass authenticate.
func (s *Server) rootHandler() http.Handler {
	mux := s.newRouter()
	users := s.authenticate(mux)

	guard := listener.SiteGuard{
		Hosts:        s.cfg.Hosts,
		MonitorPaths: append([]string{"/-/healthy"}, publicPaths...),
		IsShared:     func(r *http.Request) bool { return s.isLinkOrAsset(mux, r) },
	}
	return guard.Wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isClusterRoute(r.URL.Path) {
			s.servePeer(w, r)
			return
		}
		users.ServeHTTP(w, r)
	}))
}

// isLinkOrAsset reports whether r follows a link to a page, or loads a static file. Scripts look
// foreign behind a proxy that replaces Host, because browsers request them with an Origin.
func (s *Server) isLinkOrAsset(mux *http.ServeMux, r *http.Request) bool {
	prefix := strings.TrimSuffix(s.cfg.PathPrefix, "/")
	_, pattern := mux.Handler(r)
	isUI := slices.Contains([]string{prefix + "/", "GET " + prefix, "GET /{$}"}, pattern)

	isAsset := strings.HasPrefix(r.URL.EscapedPath(), prefix+"/assets/")
	return isUI && (isAsset || listener.IsLink(r))
}

// authenticate passes a request to next if it is authenticated, needs no authentication, or is
// divvy's own scrape of a component.
func (s *Server) authenticate(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a := s.cfg.Listener.access.Load()
		switch {
		case isOwnScrape(r):
			next.ServeHTTP(w, r)
		case !listener.AdmitClient(w, r, listener.User, a.acceptsClientCert(r)):
			http.Error(w, "the http block does not accept this client certificate", http.StatusForbidden)
		case !s.needsCredentials(a, r), a.hasCredentials(r):
			next.ServeHTTP(w, r)
		case a.basic == nil:
			http.Error(w, "--server.http.restrict-clients serves this path only on loopback, as with kubectl port-forward: "+
				"for other clients, set a password in the http block, or http.existingSecret in the Helm chart", http.StatusForbidden)
		default:
			w.Header().Set("WWW-Authenticate", `Basic realm="Restricted"`)
			http.Error(w, "Unauthorized", http.StatusUnauthorized)
		}
	})
}

// needsCredentials reports whether r is served only to an authenticated client. Readiness never is,
// because a probe has no password.
func (s *Server) needsCredentials(a *accessConfig, r *http.Request) bool {
	urlPath := r.URL.EscapedPath()
	if s.cfg.RestrictClients {
		return !slices.Contains(publicPaths, urlPath) && !isLocalUser(r)
	}
	return a.basic != nil && urlPath != readyPath && a.filter.requiresAuth(r.URL.Path)
}

// hasCredentials reports whether r has the password or, if there is none, a verified certificate.
func (a *accessConfig) hasCredentials(r *http.Request) bool {
	if a.basic != nil {
		return a.hasPassword(r)
	}
	return r.TLS != nil && len(r.TLS.VerifiedChains) > 0
}

// isLocalUser reports whether r comes from this process, or from a user of its machine or pod.
//
// The proxy of a service mesh forwards the requests of other pods from 127.0.0.6, or to the pod's
// address. A scrape acts for whoever defined or redirected its target, which may be any tenant.
func isLocalUser(r *http.Request) bool {
	if isInMemory(r) {
		return true
	}

	local, isNetwork := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address is not localhost
	isFromLocalhost := slices.Contains([]string{"127.0.0.1", "::1"}, remote.Addr().String())
	isLoopback := isNetwork && local.IP.IsLoopback() && isFromLocalhost
	return isLoopback && r.Header.Get(scrapeHeader) == ""
}

func isInMemory(r *http.Request) bool {
	_, ok := r.Context().Value(http.LocalAddrContextKey).(memoryAddr)
	return ok
}

// isOwnScrape reports whether r is a scrape of a component by this process. Other clients in the
// process send no timeout header, and may be following a redirect from an untrusted server.
func isOwnScrape(r *http.Request) bool {
	return isInMemory(r) &&
		r.Header.Get(scrapeHeader) != "" &&
		strings.HasPrefix(path.Clean(r.URL.Path), componentPrefix)
}
