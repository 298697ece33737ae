package components

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/discovery/region"
	"github.com/divvy-collector/divvy/metrics/remote"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// metadataTimeout is how long loading a configuration waits for the metadata of the
// machine, all endpoints together.
const metadataTimeout = 2 * time.Second

// resolveRegions gives each endpoint that signs for AWS, and does not say for
// which region, the one that the AWS SDK finds: in the environment, in the
// shared configuration file, or in the metadata of the machine. It asks nobody
// for endpoints that say it. The region belongs to the signature, so an endpoint
// without one would have every request refused.
func resolveRegions(c *remote.Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), metadataTimeout)
	defer cancel()
	var errs []error
	for _, e := range c.Endpoints {
		if e.SigV4 == nil || e.SigV4.Region != "" {
			continue
		}
		found, err := region.Find(ctx, e.SigV4.Profile)
		if err != nil {
			errs = append(errs, fmt.Errorf("endpoint %q: find the AWS region for sigv4: %w; "+
				"set region in the block sigv4, or AWS_REGION in the environment", cmp.Or(e.Name, status.HideURL(e.URL)), err))
			continue
		}
		e.SigV4.Region = found
	}
	return errors.Join(errs...)
}
