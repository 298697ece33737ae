package cloudguard

import (
	"context"

	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// skippedOutputKey is a context key. Its value names the output type of an operation that returns
// an empty result without a request.
type skippedOutputKey struct{}

// separateCacheTypes refreshes node-based and serverless caches one after the other. The discoverer
// appends both types to one slice, in two goroutines and without a lock. Node-based caches come
// first, because the first refresh tests the credentials with their operation.
func separateCacheTypes(next refreshFunc) refreshFunc {
	return func(ctx context.Context) ([]*targetgroup.Group, error) {
		groups, err := next(context.WithValue(ctx, skippedOutputKey{}, "*elasticache.DescribeServerlessCachesOutput"))
		if err != nil {
			return nil, err
		}

		serverless, err := next(context.WithValue(ctx, skippedOutputKey{}, "*elasticache.DescribeCacheClustersOutput"))
		if err != nil {
			return nil, err
		}

		groups[0].Targets = append(groups[0].Targets, serverless[0].Targets...) // a refresh returns one group
		return groups, nil
	}
}
