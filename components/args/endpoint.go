package args

import (
	"fmt"
	"hash/fnv"
)

// An Endpoint holds the settings that distinguish the endpoints of a component.
type Endpoint struct {
	Name, URL string

	// More encodes all other settings that determine the destination, such as the tenant header.
	More string
}

// Names returns the name under which each endpoint's queue is stored. This is the configured name,
// or empty if the URL identifies the endpoint. Unnamed endpoints that share a URL get a hash of URL
// and More. A change of More thus makes a new endpoint, so that queued data never reaches the wrong
// tenant. Identical endpoints get empty names, and the caller must reject them.
func Names(list []Endpoint) []string {
	shared := map[string]int{}
	same := map[Endpoint]int{}
	for _, e := range list {
		if e.Name == "" {
			shared[e.URL]++
			same[e]++
		}
	}

	names := make([]string, len(list))
	for i, e := range list {
		names[i] = e.Name
		if e.Name == "" && shared[e.URL] > 1 && same[e] == 1 {
			h := fnv.New64a()
			fmt.Fprintf(h, "%q %q", e.URL, e.More)
			names[i] = fmt.Sprintf("%016x", h.Sum64())[:12]
		}
	}
	return names
}

// Identity returns the non-secret part of c's credentials.
func (c *HTTPClient) Identity() string {
	switch {
	case c.BasicAuth != nil:
		return c.BasicAuth.Username + " " + c.BasicAuth.PasswordFile
	case c.Authorization != nil:
		return c.Authorization.CredentialsFile
	case c.OAuth2 != nil:
		return c.OAuth2.ClientID
	}
	return c.BearerTokenFile
}
