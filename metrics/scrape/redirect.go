package scrape

import (
	"fmt"
	"net/http"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// restrictToHost returns a copy of client that follows no redirect to another host. Such a redirect
// would give the page of another namespace the labels of the target.
func restrictToHost(client *http.Client) *http.Client {
	restricted := *client
	restricted.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		switch {
		case next.URL.Hostname() != via[0].URL.Hostname():
			return fmt.Errorf("the target redirects to %s, but its namespace is enforced: "+
				"scrape that host directly, or trust the namespace", next.URL.Host)
		case client.CheckRedirect != nil:
			return client.CheckRedirect(next, via)
		}
		return httpauth.CheckRedirect(next, via)
	}
	return &restricted
}
