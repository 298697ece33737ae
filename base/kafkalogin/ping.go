package kafkalogin

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
)

// Ping returns nil if any broker responds. Calls for one client must not overlap.
//
// The client sends some requests to each configured broker in turn, and waits for those that are
// switched off. Ping therefore leaves it only one that responds, until that one fails too.
func Ping(ctx context.Context, client *kgo.Client) error {
	configured := client.OptValue(kgo.SeedBrokers).([]string)
	seeds := client.SeedBrokers()
	first, err := findResponding(ctx, slices.Concat(seeds, client.DiscoveredBrokers()))

	isSeed := err == nil && first < len(seeds)
	switch {
	case isSeed && len(seeds) > 1:
		_ = client.UpdateSeedBrokers(configured[first]) // the client has parsed the addresses before
	case !isSeed && len(seeds) < len(configured):
		_ = client.UpdateSeedBrokers(configured...)
	}
	return err
}

// pingSpread is the time within which all brokers get a request. Usually the first responds sooner,
// so that the others need no connection.
const pingSpread = time.Second

// findResponding returns the index of a broker that responds, or else the error of the first one.
func findResponding(ctx context.Context, brokers []*kgo.Broker) (int, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	errs := make([]error, len(brokers))
	var requests supervise.Parallel
	for i, broker := range brokers {
		requests.Go(func() {
			backoff.Sleep(ctx, pingSpread*time.Duration(i)/time.Duration(len(brokers)))
			errs[i] = ctx.Err()
			if errs[i] == nil {
				_, errs[i] = broker.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
			}
			if errs[i] == nil {
				cancel()
			}
		})
	}
	requests.Wait()

	i := max(slices.Index(errs, nil), 0)
	return i, errs[i]
}
