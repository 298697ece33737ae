package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/kafkalogin"
	"github.com/divvy-collector/divvy/base/syncs"
)

const (
	checkInterval = 5 * time.Second
	errorLifetime = 2 * checkInterval // the client retries more often, so a lasting fault stays visible
)

// A healthCheck reports the faults that the client retries silently.
type healthCheck struct {
	report       func(error)
	lastError    syncs.AtomicTime
	failingSince sync.Map // time.Time by broker ID, while no connection to it succeeds
}

// reportError reports err, unless it is nil or the result of a stop.
func (h *healthCheck) reportError(err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, kgo.ErrClientClosed) {
		h.lastError.Store(time.Now())
		h.report(err)
	}
}

// hangUpGrace is the time for which a broker may end new connections. That is how Event Hubs asks
// for an older protocol, and the client then connects again.
const hangUpGrace = 2 * time.Second

// OnBrokerConnect implements kgo.HookBrokerConnect. It ignores the configured addresses, of which
// one is enough.
func (h *healthCheck) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		h.failingSince.Delete(broker.NodeID)
		return
	}

	since, _ := h.failingSince.LoadOrStore(broker.NodeID, time.Now())
	isExpected := isHangUp(err) && time.Since(since.(time.Time)) < hangUpGrace
	if broker.NodeID >= 0 && !isExpected {
		h.reportError(fmt.Errorf("connect to broker %d at its advertised address: %w", broker.NodeID, err))
	}
}

// isHangUp reports whether a broker has accepted a connection and then ended it.
func isHangUp(err error) bool { return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) }

// checkCommit reports the errors of a commit. A commit that fails during a rebalance is retried.
func (h *healthCheck) checkCommit(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
	if err == nil {
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}

	if err != nil && !errors.Is(err, kerr.RebalanceInProgress) {
		h.reportError(fmt.Errorf("commit offsets: %w", err))
	}
}

// watchTopics checks until ctx is done that a broker responds and has the topics.
func (h *healthCheck) watchTopics(ctx context.Context, client *kgo.Client, topics []string) {
	for ; ctx.Err() == nil; backoff.Sleep(ctx, checkInterval) {
		h.reportError(CheckTopics(ctx, client, slices.DeleteFunc(slices.Clone(topics), isPattern), false))
		if ctx.Err() == nil && time.Since(h.lastError.Load()) > errorLifetime {
			h.report(nil)
		}
	}
}

// CheckTopics returns an error unless a broker responds and has the named topics. With create, the
// broker may create them. Calls for one client must not overlap.
func CheckTopics(ctx context.Context, client *kgo.Client, topics []string, create bool) error {
	ctx, cancel := context.WithTimeout(ctx, errorLifetime)
	defer cancel()

	if err := kafkalogin.Ping(ctx, client); err != nil { // other requests would retry, and hide the cause
		return fmt.Errorf("connect to Kafka: %w; check the brokers, TLS and the credentials", err)
	}

	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	request.AllowAutoTopicCreation = create
	if request.Topics == nil {
		return nil
	}

	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("request metadata: %w", err)
	}
	for _, t := range response.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && t.Topic != nil {
			return fmt.Errorf("topic %s: %w", *t.Topic, err)
		}
	}
	return nil
}
