// Package discovery holds the adapters of the discovery.* components. The arguments
// for service registries and clouds are declared in package platforms.
package discovery
