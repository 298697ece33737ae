// Package kafka reads topics as a member of a consumer group, for logs and for OpenTelemetry.
//
//	poll ─► Handler, retried until it succeeds ─► mark offsets ─► allow a rebalance
//	                                                   └─► commit: regularly, and before a rebalance
//
// Invariant: an offset is committed only after all earlier records of its partition are stored, and
// no stage holds a line of them.
//
// Limitation: after a crash, the records since the last commit are read again.
// Limitation: a recreated topic is recognised only within one call of Consume.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
)

// A Partition is assigned to this member of the group.
type Partition struct {
	Topic    string
	Number   int32
	MemberID string
	Origin   logs.Origin // its positions are offsets

	next kgo.EpochOffset // follows the last stored record
}

// A Handler stores records of one partition. It returns the number of leading records that are
// stored or permanently skipped. After an error it is called again with the remaining records.
type Handler func(context.Context, *Partition, []*kgo.Record) (int, error)

// Config configures a consumer.
type Config struct {
	Topics     []string // a name that begins with ^ is a regular expression
	Group      string
	StartAtEnd bool // a partition without a committed offset is read from the time of the call of Consume

	// LoadOptions returns the brokers, the login and further options. It is retried after an error.
	LoadOptions func(context.Context) ([]kgo.Opt, error)
	Handle      Handler
	IsPaused    func() bool // reports whether the records should stay in Kafka for now; may be nil
	Report      func(error) // called regularly with the current problem, or nil
	Memory      *memory.Account
}

const (
	commitInterval = 250 * time.Millisecond
	pollTimeout    = time.Second     // an idle consumer commits released lines at this interval
	stopTimeout    = 3 * time.Second // for storing the last records, and again for committing them
	maxFetchBytes  = 4 << 20

	// A poll is stored as a whole, so its size must fit into the room that a nearly full queue has left.
	pollBytes        = 1 << 20
	firstPollRecords = 16
	maxPollRecords   = 2000
)

// A consumer is one member of a group.
type consumer struct {
	cfg    Config
	since  time.Time               // of the call of Consume
	client *cell.Cell[*kgo.Client] // nil at first: the callbacks may run before NewClient returns
	health *healthCheck
	topics topicIDs // shared with earlier clients

	pollSize int // records of the next poll

	mu         sync.Mutex
	partitions map[partitionKey]*Partition // the partitions from which records were polled
	assigned   offsetMap                   // where each partition was to start; negative: nothing was committed
}

type partitionKey struct {
	topic  string
	number int32
}

// Consume passes records to the handler until ctx is done. Then it commits, and leaves the group.
func Consume(ctx context.Context, cfg Config) {
	since := time.Now()
	topics := topicIDs{}
	for retry := (backoff.Backoff{Min: time.Second, Max: 10 * time.Second}); ctx.Err() == nil; retry.Wait(ctx) {
		c := &consumer{
			cfg:        cfg,
			since:      since,
			client:     cell.New[*kgo.Client](nil),
			health:     &healthCheck{report: cfg.Report},
			topics:     topics,
			pollSize:   firstPollRecords,
			partitions: map[partitionKey]*Partition{},
			assigned:   offsetMap{},
		}
		if err := c.runClient(ctx); err != nil {
			cfg.Report(err)
		}
	}
}

func (c *consumer) runClient(ctx context.Context) error {
	options, err := c.cfg.LoadOptions(ctx)
	if err != nil {
		return err
	}

	clientCtx, cancel := extendContext(ctx, 2*stopTimeout)
	defer cancel()
	client, err := kgo.NewClient(slices.Concat(c.buildOptions(), options, []kgo.Opt{kgo.WithContext(clientCtx)})...)
	if err != nil {
		return fmt.Errorf("create Kafka client: %w", err)
	}
	c.client.Set(client)
	defer client.CloseAllowingRebalance() // it calls commitRevoked

	checking := supervise.NewGroup(ctx)
	defer checking.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	checking.Go(func() { c.health.watchTopics(ctx, client, c.cfg.Topics) })

	for ctx.Err() == nil && err == nil {
		// The pause precedes the poll, so that the group can rebalance meanwhile.
		if c.cfg.IsPaused != nil {
			_ = logsource.WaitWhilePaused(ctx, accounting.FromContext(ctx), c.cfg.IsPaused) // no record is stored after ctx
		}

		err = c.pollRecords(ctx, client)
		c.markOffsets(client)
		client.AllowRebalance()
	}
	return err
}

// extendContext returns a context that is done a given time after ctx.
func extendContext(ctx context.Context, d time.Duration) (context.Context, func()) {
	extended, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(d, cancel) })
	return extended, func() { stop(); cancel() }
}

func (c *consumer) buildOptions() []kgo.Opt {
	start := kgo.NewOffset().AtStart()
	if c.cfg.StartAtEnd {
		start = start.AtEnd()
	}

	return append(subscribeTo(c.cfg.Topics),
		kgo.ConsumerGroup(c.cfg.Group), kgo.BlockRebalanceOnPoll(),
		kgo.ConsumeStartOffset(start), kgo.AdjustFetchOffsetsFn(c.commitStartOffsets),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), // after the committed record has expired
		kgo.AutoCommitMarks(), kgo.AutoCommitInterval(commitInterval), kgo.AutoCommitCallback(c.health.checkCommit),
		kgo.OnPartitionsRevoked(c.commitRevoked), kgo.OnPartitionsLost(c.removePartitions),
		kgo.FetchMaxBytes(maxFetchBytes), kgo.FetchMaxWait(250*time.Millisecond), kgo.MaxConcurrentFetches(4),
		kgo.MetadataMaxAge(30*time.Second), kgo.WithDecompressor(newDecompressor(c.cfg.Memory)),
		kgo.DisableFetchSessions(), // a session can hide that its topic was recreated
		kgo.WithHooks(c.health), kgo.DisableClientMetrics(),
	)
}

// pollRecords stores the records of one poll. The group cannot rebalance meanwhile. After an error
// the client must be replaced.
func (c *consumer) pollRecords(ctx context.Context, client *kgo.Client) (err error) {
	pollCtx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	fetches := client.PollRecords(pollCtx, c.pollSize)
	c.adjustPollSize(fetches)
	memberID, _ := client.GroupMetadata()

	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if errors.Is(f.Err, kerr.UnknownTopicID) { // the client would never read a new topic of that name
			err = fmt.Errorf("topic %s was deleted: %w", f.Topic, f.Err)
		} else if f.Err != nil && f.Topic != "" {
			c.health.reportError(fmt.Errorf("read partition %d of %s: %w", f.Partition, f.Topic, f.Err))
		} else if f.Err != pollCtx.Err() {
			c.health.reportError(f.Err)
		}

		if len(f.Records) > 0 {
			c.reportExpired(ctx, f)
			p := c.findPartition(f.Records[0])
			p.MemberID = memberID
			c.storeRecords(ctx, p, f.Records)
		}
	})

	if fetches.Empty() { // the client would fetch a damaged batch again at once
		backoff.Sleep(pollCtx, pollTimeout/10)
	}
	return err
}

// adjustPollSize makes the next poll return about pollBytes, if its records are like the last ones.
func (c *consumer) adjustPollSize(last kgo.Fetches) {
	bytes := 0
	for r := range last.RecordsAll() {
		bytes += len(r.Value)
	}

	if n := last.NumRecords(); n > 0 {
		c.pollSize = min(1+pollBytes/(1+bytes/n), maxPollRecords)
	}
}

// storeRecords calls the handler until it has stored all records, or ctx is done.
func (c *consumer) storeRecords(ctx context.Context, p *Partition, records []*kgo.Record) {
	attemptCtx, cancel := extendContext(ctx, stopTimeout) // an interrupted attempt could duplicate records
	defer cancel()

	for retry := (backoff.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second}); ctx.Err() == nil; retry.Wait(ctx) {
		n, err := c.cfg.Handle(attemptCtx, p, records)
		if n > 0 {
			p.next = kgo.EpochOffset{Epoch: records[n-1].LeaderEpoch, Offset: records[n-1].Offset + 1}
		}
		records = records[n:]

		if err == nil {
			return
		}
		c.health.reportError(err)
	}
}

// findPartition returns the partition of a record, which is the first that is not stored yet.
func (c *consumer) findPartition(r *kgo.Record) *Partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := partitionKey{r.Topic, r.Partition}
	if c.partitions[key] == nil {
		c.partitions[key] = &Partition{Topic: r.Topic, Number: r.Partition, next: kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset}}
	}
	return c.partitions[key]
}
