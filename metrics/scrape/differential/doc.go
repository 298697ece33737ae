// Package differential contains only tests. They scrape the same targets with Prometheus' scrape
// package and with ours, and compare the appended samples. The package is separate because
// Prometheus' configuration is slow to compile and no other test needs it.
package differential
