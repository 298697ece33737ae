//go:build !demo

package lookup

import (
	"github.com/hashicorp/go-discover/provider/gce"
	"github.com/hashicorp/go-discover/provider/linode"
	"github.com/hashicorp/go-discover/provider/tencentcloud"
)

// builtinProviders returns the providers that are always available. Each adds less than a megabyte,
// and its vendor's library is maintained. See docs/dev/development.md for the omitted ones.
func builtinProviders() map[string]Provider {
	return map[string]Provider{
		"gce":          &gce.Provider{},
		"linode":       &linode.Provider{},
		"mdns":         mdnsProvider{},
		"tencentcloud": &tencentcloud.Provider{},
	}
}
