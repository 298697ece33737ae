// Package kafkastats collects the metrics of a Kafka cluster: brokers, topics and consumer groups.
//
// It produces the series of grafana/kafka_exporter, which cannot be given a connection that
// validates responses. A Collector sends requests only in Open and Collect. A failed request is
// logged, and its series are missing from that collection.
//
// Invariant: every connection to a broker or to ZooKeeper is guarded from its first byte on.
// Invariant: the library gokrb5 opens no connection to a KDC and starts no goroutine.
package kafkastats

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/Shopify/sarama"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// A Collector is a prometheus.Collector for one cluster.
type Collector struct {
	config  Config
	client  sarama.Client
	lags    *lagTable
	ctx     context.Context // ends all connections
	cancel  context.CancelFunc
	running supervise.Group // counts collections

	mu          sync.Mutex
	nextRefresh time.Time
	shared      func() []prometheus.Metric // returns the result of the running collection; may be nil
}

// Open connects to a broker and reads the metadata. All requests fail when ctx is done.
func Open(ctx context.Context, config Config) (*Collector, error) {
	if config.Dial == nil {
		config.Dial = new(net.Dialer).DialContext
	}
	c := &Collector{config: config, lags: newLagTable(config.MaxOffsets)}
	c.ctx, c.cancel = context.WithCancel(ctx)
	saramaConfig, err := c.config.newSaramaConfig(c.ctx)
	if err == nil {
		c.client, err = sarama.NewClient(config.Brokers, saramaConfig)
	}
	if err != nil {
		c.cancel()
		return nil, fmt.Errorf("connect to Kafka: %w", err)
	}
	return c, nil
}

// Close interrupts the running collections, waits for them and closes all connections.
func (c *Collector) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.running.Wait()
	_ = c.client.Close()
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

// tryStart counts a collection unless c is closed, and reports whether the metadata is too old.
func (c *Collector) tryStart() (refresh, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false, false
	}
	c.running.Add(1)
	now := time.Now()
	if refresh = !now.Before(c.nextRefresh); refresh {
		c.nextRefresh = now.Add(c.config.RefreshInterval)
	}
	return refresh, true
}

func (c *Collector) collect(ch chan<- prometheus.Metric) {
	refresh, ok := c.tryStart()
	if !ok {
		return
	}
	defer c.running.Done()
	s := &scrape{Collector: c, out: ch}
	if refresh {
		s.checkRequest(c.client.RefreshMetadata(), "cannot refresh the metadata of Kafka")
	}
	brokers := c.client.Brokers()
	s.emit(brokerCount, float64(len(brokers)))
	for _, b := range brokers {
		s.emit(brokerInfo, 1, strconv.Itoa(int(b.ID())), b.Addr())
	}
	s.collectTopics()
	s.collectGroups()
	if len(c.config.ZooKeepers) > 0 {
		s.checkRequest(s.collectZooKeeper(), "cannot read the offsets in ZooKeeper")
	}
}

// A scrape is the state of one collection.
type scrape struct {
	*Collector
	out    chan<- prometheus.Metric
	newest map[string]map[int32]int64 // by selected topic and partition; collectTopics sets it
}

func (s *scrape) emit(f metricFamily, value float64, labels ...string) {
	s.out <- prometheus.MustNewConstMetric(f.desc, f.valueType, value, labels...)
}

// checkRequest reports whether a request has succeeded. It logs a failure unless Close has caused it.
func (s *scrape) checkRequest(err error, message string, attributes ...any) bool {
	if err == nil || errors.Is(err, sarama.ErrNoError) {
		return true
	}
	if s.ctx.Err() == nil {
		s.config.Log.With(attributes...).Error(message, "err", err)
	}
	return false
}
