package loadbalance

import (
	"context"
	"slices"

	"google.golang.org/grpc/metadata"
)

// RoutingHeader is in the requests among the nodes of divvy's own cluster. Its value is the Routing.
const RoutingHeader = "divvy-cluster-routing"

// IsRoutedByTrace reports whether ctx belongs to a request that a node has sent to the owner of its traces.
func IsRoutedByTrace(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, RoutingHeader), string(ByTrace))
}
