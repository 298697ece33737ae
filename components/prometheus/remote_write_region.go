package prometheus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/discovery/awsregion"
	"github.com/divvy-collector/divvy/metrics/remotewrite"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// metadataTimeout limits how long a configuration load waits for the instance metadata service, for
// all endpoints together.
const metadataTimeout = 2 * time.Second

// resolveRegions fills in the region of each SigV4 endpoint that has none. The AWS SDK finds it in
// the environment, the shared configuration file or the instance metadata. Endpoints with a region
// cause no lookup. The region is part of the signature, so every request without it would be
// rejected.
func resolveRegions(c *remotewrite.Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), metadataTimeout)
	defer cancel()

	var errs []error
	for _, e := range c.Endpoints {
		if e.SigV4 == nil || e.SigV4.Region != "" {
			continue
		}

		found, err := awsregion.Find(ctx, e.SigV4.Profile)
		if err != nil {
			errs = append(errs, fmt.Errorf("endpoint %q: find the AWS region for sigv4: %w; "+
				"set region in the block sigv4, or AWS_REGION in the environment",
				cmp.Or(e.Name, status.HideURL(e.URL)), err))
			continue
		}
		e.SigV4.Region = found
	}
	return errors.Join(errs...)
}
