//go:build demo

package lookup

// builtinProviders returns the providers that need no cloud's library.
func builtinProviders() map[string]Provider {
	return map[string]Provider{"mdns": mdnsProvider{}}
}
