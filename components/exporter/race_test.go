//go:build race

package exporter

// underRace reports whether the race detector is enabled.
const underRace = true
