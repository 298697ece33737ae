package providers

import (
	"github.com/hashicorp/go-discover/provider/gce"
	"github.com/hashicorp/go-discover/provider/linode"
	"github.com/hashicorp/go-discover/provider/tencentcloud"

	"github.com/divvy-collector/divvy/cluster/lookup"
)

// This file finds peers through the APIs of clouds, whose clients divvy-slim does not link.

// Clouds returns the providers by name. Each adds less than a megabyte, and its vendor's library
// is maintained. See docs/dev/development.md for the omitted ones.
func Clouds() map[string]lookup.Provider {
	return map[string]lookup.Provider{
		"gce":          &gce.Provider{},
		"linode":       &linode.Provider{},
		"tencentcloud": &tencentcloud.Provider{},
	}
}
