// Package kafka collects the metrics of a Kafka cluster: brokers, topics and consumer groups.
//
// It produces the series of grafana/kafka_exporter with franz-go, the client of divvy's other Kafka
// components. A Collector sends requests only in Open and Collect. A failed request is logged, and
// its series are missing from that collection.
package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A Collector is a prometheus.Collector for one cluster.
type Collector struct {
	config             Config
	client             *kgo.Client
	admin              *kadm.Client
	canFetchAllOffsets bool // the version of the protocol has a request for all offsets of a group

	latest  atomic.Pointer[metadata]
	lags    *lagTable
	ctx     context.Context // ends all requests
	cancel  context.CancelFunc
	running supervise.Group // counts collections

	pinging sync.Mutex // serialises the calls of Ping

	mu     sync.Mutex
	shared func() []prometheus.Metric // returns the result of the running collection; may be nil
}

// Open connects to a broker and reads the metadata. All requests fail when ctx is done.
func Open(ctx context.Context, config Config) (*Collector, error) {
	c := &Collector{config: config, lags: newLagTable(config.MaxOffsets)}
	c.ctx, c.cancel = context.WithCancel(ctx)
	if err := c.createClient(); err != nil {
		c.cancel()
		return nil, fmt.Errorf("connect to Kafka: %w", err)
	}

	m, err := c.fetchMetadata()
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("connect to Kafka: %w", err)
	}
	c.latest.Store(m)
	return c, nil
}

func (c *Collector) createClient() error {
	versions, err := c.config.selectVersions()
	if err != nil {
		return err
	}
	offsetFetchVersion, _ := versions.LookupMaxKeyVersion(kmsg.OffsetFetch.Int16())
	c.canFetchAllOffsets = offsetFetchVersion >= 2

	options, err := c.config.buildOptions(versions)
	if err != nil {
		return err
	}
	c.client, err = kgo.NewClient(append(options, kgo.WithContext(c.ctx))...)
	if err != nil {
		return err
	}
	c.admin = kadm.NewClient(c.client)
	return nil
}

// Close interrupts the running collections, waits for them and closes all connections.
func (c *Collector) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()

	c.running.Wait()
	c.client.Close()
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	if !c.config.ShareResults {
		c.collect(ch)
		return
	}
	for _, m := range c.joinCollection()() {
		ch <- m
	}
}

// joinCollection returns a function that waits for the running collection, or runs a new one.
func (c *Collector) joinCollection() func() []prometheus.Metric {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shared == nil {
		c.shared = sync.OnceValue(func() []prometheus.Metric {
			defer func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.shared = nil
			}()
			return slices.Collect(supervise.Iterate(c.collect))
		})
	}
	return c.shared
}

// tryStart counts a collection unless c is closed.
func (c *Collector) tryStart() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}

	c.running.Add(1)
	return true
}

func (c *Collector) collect(ch chan<- prometheus.Metric) {
	if !c.tryStart() {
		return
	}
	defer c.running.Done()

	s := &scrape{Collector: c, out: ch, metadata: c.latest.Load()}
	if !time.Now().Before(s.metadata.expiry) {
		s.refreshMetadata()
	}

	s.collectTopics()
	if len(s.metadata.brokers) > 0 {
		s.collectGroups()
	}
	if len(c.config.ZooKeepers) > 0 {
		s.checkRequest(s.collectZooKeeper(), "cannot read the offsets in ZooKeeper")
	}
}

// A scrape is the state of one collection.
type scrape struct {
	*Collector
	out         chan<- prometheus.Metric
	metadata    *metadata
	isRefreshed bool                       // this scrape has requested the metadata
	newest      map[string]map[int32]int64 // by selected topic and partition; collectTopics sets it
}

func (s *scrape) emit(f metricFamily, value float64, labels ...string) {
	s.out <- prometheus.MustNewConstMetric(f.desc, f.valueType, value, labels...)
}

// checkRequest reports whether a request has succeeded. It logs a failure unless Close has caused it.
func (s *scrape) checkRequest(err error, message string, attributes ...any) bool {
	if err == nil {
		return true
	}
	if s.ctx.Err() == nil {
		s.config.Log.With(attributes...).Error(message, "err", err)
	}
	return false
}

// runWorkers calls f for all items, in at most n goroutines, and waits for them.
func runWorkers[T any](n int, items []T, f func(T)) {
	queue := make(chan T, len(items))
	for _, item := range items {
		queue <- item
	}
	close(queue)

	var workers supervise.Parallel
	for range min(len(items), max(1, n)) {
		workers.Go(func() {
			for item := range queue {
				f(item)
			}
		})
	}
	workers.Wait()
}
