// Package extra has the loki.* components that need a large library, such as the client for Kubernetes,
// Kafka or Docker. divvy-slim links only the others, in components/loki.
package extra
